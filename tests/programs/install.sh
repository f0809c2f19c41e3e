#!/usr/bin/env bash
# Installs programs for the tests into the user's cache, once: install.sh WHAT...
#
#   kubernetes          the control plane, the kubelet, Helm 3 and 4
#   kubernetes-oldest   the same in the oldest supported version
#   kubernetes-newest   the same in a version that conda-forge lacks: always built from Go modules
#   servers             Redis and Valkey in other versions than Debian's
#   newest-servers      only the newest Redis and the newest Valkey
#   kustomize, krew     these clients
#   terraform           Terraform and its provider for Kubernetes
#   argocd              Argo CD, whose one program is also its controller and its repo server
#   coredns             the node's DNS
#   prometheus          prometheus, promtool and redis_exporter out of Debian's packages
#   linters             shellcheck, ruff, mypy, cargo-deny and actionlint
#
# Prints the folder of the programs, except for servers and clients. Where this machine lacks the installer, it reports what is left
# out and prints nothing. An installer that fails is an error.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/plimsoll

left_out() {
    echo "LEFT OUT: $1" >&2
    if [ -n "${PLIMSOLL_LEFT_OUT:-}" ]; then echo "LEFT OUT: $1" >>"$PLIMSOLL_LEFT_OUT"; fi
}

has() { command -v "$1" >/dev/null; }

# Prints the names in pinned.txt that begin with a pattern.
pinned() { grep -E "^($1)" "$here/pinned.txt" | cut -d' ' -f1; }

# Installs a line of pinned.txt. Returns false if it is not in the cache and cannot be installed on this machine.
from_conda() {
    local folder=$cache/conda/$1 packages settings
    read -ra packages <<<"$(grep "^$1 " "$here/pinned.txt" | cut -d' ' -f2-)"
    if [ "$(cat "$folder/complete" 2>/dev/null)" = "${packages[*]}" ]; then return 0; fi
    # The pinned versions were chosen among the builds for this platform.
    if ! has micromamba || [ "$(uname -sm)" != "Linux x86_64" ]; then return 1; fi
    echo "installing ${packages[*]} into $folder" >&2
    rm -rf "$folder"
    # Micromamba writes into the home folder, so it gets one in the cache. The user's proxies and mirrors still hold.
    mkdir -p "$cache/conda/home"
    for settings in "$HOME"/.{condarc,mambarc}; do
        if [ -f "$settings" ]; then ln -sf "$settings" "$cache/conda/home/"; fi
    done
    HOME=$cache/conda/home micromamba create --yes --quiet --root-prefix "$cache/conda/root" --prefix "$folder" \
        --override-channels --channel conda-forge "${packages[@]}" >&2 ||
        { echo "install.sh: micromamba could not install ${packages[*]}" >&2 && exit 1; }
    echo "${packages[*]}" >"$folder/complete"
}

# Installs the Kubernetes on the given line among those of pinned.txt, with `helm4` beside `helm`.
kubernetes_from_conda() {
    local name helm4
    name=$(pinned kubernetes- | sed -n "$1p")
    helm4=$(pinned helm-4)
    from_conda "$helm4" && from_conda "$name" || return 1
    ln -sf "../../$helm4/bin/helm" "$cache/conda/$name/bin/helm4" || exit
    echo "$cache/conda/$name/bin"
}

kubernetes_from_go() {
    has go || return 1
    "$here/../control-plane/build.sh" || exit
}

kubernetes() {
    if [ -n "${KUBEBUILDER_ASSETS:-}" ]; then
        echo "$KUBEBUILDER_ASSETS"
    elif ! kubernetes_from_conda 1 && ! compgen -G "$cache/control-plane/*/complete" >/dev/null; then
        left_out "Kubernetes and Helm: it needs micromamba on Linux x86-64"
    fi
}

servers() {
    local name
    for name in $1; do
        from_conda "$name" || left_out "$name: it needs micromamba on Linux x86-64"
    done
}

# The packages are unpacked, not installed: an installed Prometheus starts as a service.
prometheus() {
    local folder=$cache/debian/prometheus package
    if [ ! -f "$folder/complete" ]; then
        if ! has apt-get; then
            left_out "Prometheus and redis_exporter: they are taken from Debian's packages"
            return
        fi
        echo "unpacking prometheus and prometheus-redis-exporter into $folder" >&2
        rm -rf "$folder"
        mkdir -p "$folder"
        # Later releases of Debian have promtool in a package of its own.
        if ! (cd "$folder" && download prometheus prometheus-redis-exporter && { apt-get download -qq promtool || true; } 2>/dev/null); then
            left_out "Prometheus and redis_exporter: apt-get cannot download them; run apt-get update"
            return
        fi
        for package in "$folder"/*.deb; do
            dpkg-deb --extract "$package" "$folder"
            rm "$package"
        done
        ln -s prometheus-redis-exporter "$folder/usr/bin/redis_exporter"
        touch "$folder/complete"
    fi
    echo "$folder/usr/bin"
}

# Downloads Debian packages into the current folder. A fresh machine has no package lists, or stale ones.
download() {
    local get=(apt-get download -qq -o "APT::Sandbox::User=$(id -un)" "$@")
    "${get[@]}" 2>/dev/null || { [ "$(id -u)" = 0 ] && apt-get update -qq >&2 && "${get[@]}"; }
}

linters() {
    if from_conda linters; then
        # Without the Python that mypy brings along, which would hide the machine's own.
        mkdir -p "$cache/conda/linters/only"
        ln -sf ../bin/{shellcheck,ruff,mypy,cargo-deny,actionlint} "$cache/conda/linters/only"
        echo "$cache/conda/linters/only"
    fi
}

[ $# -gt 0 ] || set -- ""
for what in "$@"; do
    case $what in
        kubernetes | prometheus | linters) "$what" ;;
        servers) servers "$(pinned 'redis-|valkey-')" ;;
        newest-servers) servers "$(pinned redis- | tail -n 1) $(pinned valkey- | tail -n 1)" ;;
        kustomize) from_conda kustomize || left_out "Kustomize: it needs micromamba on Linux x86-64" ;;
        terraform) from_conda terraform || left_out "Terraform: it needs micromamba on Linux x86-64" ;;
        coredns) from_conda coredns || left_out "CoreDNS: it needs micromamba on Linux x86-64" ;;
        argocd) from_conda argocd || left_out "Argo CD: it needs micromamba on Linux x86-64" ;;
        krew) from_conda kubectl-krew || left_out "Krew: it needs micromamba on Linux x86-64" ;;
        kubernetes-oldest) kubernetes_from_conda 2 || left_out "the oldest Kubernetes: it needs micromamba on Linux x86-64" ;;
        kubernetes-newest) kubernetes_from_go || left_out "the newest Kubernetes: it needs Go" ;;
        *)
            echo "install.sh: unknown set '$what'; the sets are listed at the top of $0" >&2
            exit 2
            ;;
    esac
done
