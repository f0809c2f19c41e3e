//! Builders of the workloads, Sentinels and Services that the tests of replication and Cluster rules share.

/// A fragment of a container that keeps its data on a claim.
pub(crate) const ON_CLAIM: &str = "volumeMounts: [{name: data, mountPath: /data}]\n\
                                   set: {volumeClaimTemplates: [{metadata: {name: data}, spec: {}}]}";

/// A StatefulSet with these containers. Its Pods have the label `app: <name>`, and its Service has its name.
pub(crate) fn set(name: &str, replicas: u64, containers: &[String]) -> String {
    format!(
        "---\n{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: {name}, namespace: shop}}, spec: {{\
         replicas: {replicas}, serviceName: {name}, template: {{metadata: {{labels: {{app: {name}}}}}, \
         spec: {{containers: [{}]}}}}}}}}\n",
        containers.join(", ")
    )
}

/// A container that runs a script.
pub(crate) fn script(name: &str, script: &str) -> String {
    format!("{{name: {name}, image: 'redis:7.4.1', command: [sh, -c, {}]}}", serde_json::json!(script))
}

/// A server with these options.
pub(crate) fn server(options: &str) -> String {
    script("redis", &format!("exec redis-server {options}"))
}

/// A StatefulSet `cart-replicas` that follows `cart-0`.
pub(crate) fn replicas(count: u64, options: &str) -> String {
    set("cart-replicas", count, &[server(&format!("{options} --replicaof cart-0.cart 6379"))])
}

/// A server of the set `cart`, whose first Pod is the master.
pub(crate) fn by_ordinal(of_master: &str, of_replicas: &str) -> String {
    let replica = format!("exec redis-server {of_replicas} --replicaof cart-0.cart 6379");
    script("redis", &format!("if [ \"$HOSTNAME\" = cart-0 ]; then exec redis-server {of_master}; fi\n{replica}"))
}

/// A Sentinel that watches a host, with further lines of configuration.
pub(crate) fn sentinel(host: &str, lines: &str) -> String {
    let file = format!("sentinel resolve-hostnames yes\nsentinel monitor main {host} 6379 2\n{lines}");
    script("sentinel", &format!("cat > /tmp/s.conf <<EOF\n{file}\nEOF\nexec redis-sentinel /tmp/s.conf"))
}

/// The set `cart`: three Pods, each with a server and a Sentinel.
pub(crate) fn trio(options: &str, sentinel_lines: &str) -> String {
    set("cart", 3, &[by_ordinal(options, options), sentinel("cart-0.cart", sentinel_lines)])
}

/// Three Sentinels of their own that watch `cart-0`.
pub(crate) fn watchers(lines: &str) -> String {
    set("watch", 3, &[sentinel("cart-0.cart", lines)])
}

/// Three Sentinels of their own on port 5000, whose script asks a host for the master.
pub(crate) fn searching_watchers(host: &str, lines: &str) -> String {
    let search = format!("master=$(redis-cli -h {host} info replication | sed -n 's/^master_host://p')");
    let file = format!("port 5000\nsentinel monitor main $master 6379 2\n{lines}");
    let start = format!("{search}\ncat > /tmp/s.conf <<EOF\n{file}\nEOF\nexec redis-sentinel /tmp/s.conf");
    set("watch", 3, &[script("sentinel", &start)])
}

/// A Service with these fields in its spec.
pub(crate) fn service(name: &str, spec: &str) -> String {
    format!("---\n{{apiVersion: v1, kind: Service, metadata: {{name: {name}, namespace: shop}}, spec: {{{spec}}}}}\n")
}

/// Adds fields to a container.
pub(crate) fn with(container: &str, fields: &str) -> String {
    container.replacen('{', &format!("{{{fields}, "), 1)
}

/// Repeats a workload, so that it is judged at admission: as a create, and as an update.
pub(crate) fn at_admission(workload: &str) -> String {
    workload.repeat(2)
}
