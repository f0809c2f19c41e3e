#!/usr/bin/env bash
# Writes FOLDER/NAME.image.tar for redis, pause and plimsoll: container images from the machine's own redis-server and busybox
# and from PLIMSOLL, the program under test, since the tests reach no registry: image.sh FOLDER PLIMSOLL [EXPORTER]. The entrypoint of
# redis behaves as the one of Docker Hub's image where rules rely on it. If the file EXPORTER exists, redis_exporter and the
# application of the rehearsals get images in the place of Plimsoll.
set -euo pipefail
folder=$1 plimsoll=$2 exporter=${3:-}
root=$folder/root
mkdir -p "$root"/{bin,usr/bin,usr/local/bin,etc,tmp,data,proc,sys,dev}
chmod 1777 "$root/tmp" "$root/data"
cp "$(command -v busybox)" "$root/bin/busybox"
for applet in $("$root/bin/busybox" --list); do
    [ "$applet" = busybox ] || ln -s /bin/busybox "$root/bin/$applet"
done
put() { # FILE ROOT PATH: a program and the libraries that it needs.
    mkdir -p "$2$(dirname "$3")"
    cp "$1" "$2$3"
    ldd "$1" | grep -o '/[^ ]*' | while read -r library; do
        mkdir -p "$2$(dirname "$library")"
        cp -Ln "$library" "$2$library"
    done
}
for program in redis-server redis-cli; do
    put "$(readlink -f "$(command -v $program)")" "$root" "/usr/bin/$program"
done
ln -s redis-server "$root/usr/bin/redis-sentinel"
ln -s redis-server "$root/usr/bin/redis-check-aof"
# Start scripts look hosts up by `getent hosts NAME`, which busybox lacks. Only the node of the rehearsals has DNS.
if [ -e "$exporter" ]; then
    put "$(command -v getent)" "$root" /usr/bin/getent
    echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
    put "$(command -v bash)" "$root" /bin/bash
else
    printf '#!/bin/sh\ngrep -w -m1 "$2" /etc/hosts\n' >"$root/usr/bin/getent"
    chmod 755 "$root/usr/bin/getent"
fi
printf 'root:x:0:0:root:/:/bin/sh\nredis:x:999:999:redis:/data:/bin/sh\n' >"$root/etc/passwd"
cat >"$root/usr/local/bin/docker-entrypoint.sh" <<'SH'
#!/bin/sh
# Options or a configuration file alone mean redis-server.
case "${1:-}" in
    -*|*.conf) set -- redis-server "$@" ;;
esac
exec "$@"
SH
# Stand-ins for the start scripts of other images, as far as they choose files and options.
ln -s redis-server "$root/usr/bin/valkey-server"
cat >"$root/usr/local/bin/start-like-valkey" <<'SH'
#!/bin/sh
exec docker-entrypoint.sh "$@" ${VALKEY_EXTRA_FLAGS:-}
SH
cat >"$root/usr/local/bin/start-like-bitnami" <<'SH'
#!/bin/sh
cd /opt/bitnami/redis 2>/dev/null
if [ -f mounted-etc/redis.conf ]; then
    cp mounted-etc/redis.conf /tmp/redis.conf
else
    cat etc/redis.conf >/tmp/redis.conf 2>/dev/null
    [ ! -f mounted-etc/overrides.conf ] || echo "include $PWD/mounted-etc/overrides.conf" >>/tmp/redis.conf
fi
[ ! -f "${REDIS_EXTRA_FLAGS_FILE:-}" ] || REDIS_EXTRA_FLAGS=$(cat "$REDIS_EXTRA_FLAGS_FILE")
cd /data && exec redis-server /tmp/redis.conf ${REDIS_EXTRA_FLAGS:-}
SH
cat >"$root/usr/local/bin/start-like-stack" <<'SH'
#!/bin/sh
[ ! -f /redis-stack.conf ] || file=/redis-stack.conf
exec redis-server ${file:-} --dir /data ${REDIS_ARGS:-}
SH
cat >"$root/usr/local/bin/start-like-opstree" <<'SH'
#!/bin/sh
[ -f "${EXTERNAL_CONFIG_FILE:-}" ] || exec redis-server
exec redis-server --include "$EXTERNAL_CONFIG_FILE"
SH
chmod 755 "$root"/usr/local/bin/*

layer() { # ROOT NAME: prints the hash of a layer with all of a folder.
    tar -C "$1" --sort=name --owner=0 --group=0 -cf "$folder/$2" .
    sha256sum "$folder/$2" | cut -d' ' -f1
}
architecture=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')

image() { # NAME TAGS PROCESS LAYER HASH: an image of one layer; its tags with commas between them
    cat >"$folder/$1.json" <<JSON
{"architecture": "$architecture", "os": "linux", "rootfs": {"type": "layers", "diff_ids": ["sha256:$5"]},
 "config": {"Env": ["PATH=/usr/local/bin:/usr/bin:/bin"], $3}}
JSON
    cat >"$folder/manifest.json" <<JSON
[{"Config": "$1.json", "RepoTags": ["${2//,/\", \"}"], "Layers": ["$4"]}]
JSON
    tar -C "$folder" -cf "$folder/$1.image.tar" "$1.json" manifest.json "$4"
}
hash=$(layer "$root" layer.tar)
image redis docker.io/library/redis:7.4,docker.io/library/redis:7.4.1,docker.io/library/redis:7.0 \
    '"WorkingDir": "/data", "Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["redis-server"]' layer.tar "$hash"
image pause docker.io/library/pause:tests '"Entrypoint": ["/bin/sleep", "2147483647"]' layer.tar "$hash"
if [ -e "$exporter" ]; then
    put "$(readlink -f "$exporter")" "$folder/exporter" /redis_exporter
    # Some charts start it by a shell, as its Alpine image allows.
    put "$(command -v bash)" "$folder/exporter" /bin/sh
    image exporter docker.io/oliver006/redis_exporter:v1.62.0 '"Entrypoint": ["/redis_exporter"]' \
        exporter.tar "$(layer "$folder/exporter" exporter.tar)"
    # The Pod mounts the machine's /usr, which has Python and redis-py.
    mkdir -p "$folder/web"
    cp "$(dirname "$0")/application.py" "$folder/web/"
    for link in lib lib64; do ln -s "usr/$link" "$folder/web/$link"; done
    image web example.com/web:1.0.0 '"Entrypoint": ["/usr/bin/python3", "/application.py"]' \
        web.tar "$(layer "$folder/web" web.tar)"
    exit
fi
# Each import takes time, so only the node of the generated shapes has these images.
if [[ ${NODE_NAME:-} == plimsoll-shapes-* ]]; then
    image valkey docker.io/valkey/valkey:8.1.4 \
        '"WorkingDir": "/data", "Entrypoint": ["start-like-valkey"], "Cmd": ["valkey-server"]' layer.tar "$hash"
    image bitnami docker.io/bitnami/redis:7.0.15 '"Cmd": ["start-like-bitnami"]' layer.tar "$hash"
    image stack docker.io/redis/redis-stack-server:7.2.0-v20 '"Cmd": ["start-like-stack"]' layer.tar "$hash"
    image copier example.com/copier:1 '"Entrypoint": ["cp", "-rL", "/source/.", "/target"]' layer.tar "$hash"
fi
if [[ ${NODE_NAME:-} == plimsoll-readme-* || ${NODE_NAME:-} == plimsoll-operator-* ]]; then
    image opstree quay.io/opstree/redis:v7.0.15 '"WorkingDir": "/data", "Entrypoint": ["start-like-opstree"]' layer.tar "$hash"
fi
# `make test-all` names the image of `make image`; else the same script wraps the program under test.
if [ -n "${PLIMSOLL_TEST_IMAGE:-}" ]; then
    cp "$PLIMSOLL_TEST_IMAGE" "$folder/plimsoll.image.tar"
else
    "$(dirname "$0")/../../deploy/dist/image.py" "$plimsoll" "$folder/plimsoll.image.tar"
fi
