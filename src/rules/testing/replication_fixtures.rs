//! YAML builders for the workloads, Sentinels and Services that the tests of replication and Cluster rules share.

/// The YAML fields of a test container that keeps its data on a PersistentVolumeClaim.
pub(crate) const ON_CLAIM: &str = "volumeMounts: [{name: data, mountPath: /data}]\n\
                                   set: {volumeClaimTemplates: [{metadata: {name: data}, spec: {}}]}";

/// Returns the YAML of a StatefulSet with these containers. `name` is also its `serviceName` and its Pods' `app` label.
pub(crate) fn stateful_set_yaml(name: &str, replicas: u64, containers: &[String]) -> String {
    format!(
        "---\n{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: {name}, namespace: shop}}, spec: {{\
         replicas: {replicas}, serviceName: {name}, template: {{metadata: {{labels: {{app: {name}}}}}, \
         spec: {{containers: [{}]}}}}}}}}\n",
        containers.join(", ")
    )
}

/// Returns the YAML of a container that runs a shell script.
pub(crate) fn script_container_yaml(name: &str, script: &str) -> String {
    format!("{{name: {name}, image: 'redis:7.4.1', command: [sh, -c, {}]}}", serde_json::json!(script))
}

/// Returns the YAML of a container that runs `redis-server` with these options.
pub(crate) fn server_container_yaml(options: &str) -> String {
    script_container_yaml("redis", &format!("exec redis-server {options}"))
}

/// Returns the YAML of a StatefulSet `cart-replicas`, whose servers are replicas of the Pod `cart-0`.
pub(crate) fn replica_workload_yaml(count: u64, options: &str) -> String {
    stateful_set_yaml(
        "cart-replicas",
        count,
        &[server_container_yaml(&format!("{options} --replicaof cart-0.cart 6379"))],
    )
}

/// Returns the YAML of a container that starts as the master in the Pod `cart-0`, and as its replica in other Pods.
pub(crate) fn master_or_replica_container_yaml(master_options: &str, replica_options: &str) -> String {
    let replica = format!("exec redis-server {replica_options} --replicaof cart-0.cart 6379");
    script_container_yaml(
        "redis",
        &format!("if [ \"$HOSTNAME\" = cart-0 ]; then exec redis-server {master_options}; fi\n{replica}"),
    )
}

/// Returns the YAML of a Sentinel container that monitors `master_host`, with further configuration lines.
pub(crate) fn sentinel_container_yaml(master_host: &str, config_lines: &str) -> String {
    let file = format!("sentinel resolve-hostnames yes\nsentinel monitor main {master_host} 6379 2\n{config_lines}");
    script_container_yaml("sentinel", &format!("cat > /tmp/s.conf <<EOF\n{file}\nEOF\nexec redis-sentinel /tmp/s.conf"))
}

/// Returns the YAML of the StatefulSet `cart`, which has three Pods, each with a server and a Sentinel.
pub(crate) fn three_servers_with_sentinels_yaml(options: &str, sentinel_lines: &str) -> String {
    stateful_set_yaml(
        "cart",
        3,
        &[master_or_replica_container_yaml(options, options), sentinel_container_yaml("cart-0.cart", sentinel_lines)],
    )
}

/// Returns the YAML of a StatefulSet of three Sentinels that monitor the Pod `cart-0`.
pub(crate) fn sentinel_workload_yaml(config_lines: &str) -> String {
    stateful_set_yaml("watch", 3, &[sentinel_container_yaml("cart-0.cart", config_lines)])
}

/// Returns the YAML of a StatefulSet of three Sentinels on port 5000, whose start script queries `host` for the master.
pub(crate) fn master_discovering_sentinels_yaml(host: &str, config_lines: &str) -> String {
    let search = format!("master=$(redis-cli -h {host} info replication | sed -n 's/^master_host://p')");
    let file = format!("port 5000\nsentinel monitor main $master 6379 2\n{config_lines}");
    let start = format!("{search}\ncat > /tmp/s.conf <<EOF\n{file}\nEOF\nexec redis-sentinel /tmp/s.conf");
    stateful_set_yaml("watch", 3, &[script_container_yaml("sentinel", &start)])
}

/// Returns the YAML of a Service with these fields in its `spec`.
pub(crate) fn service_yaml(name: &str, spec: &str) -> String {
    format!("---\n{{apiVersion: v1, kind: Service, metadata: {{name: {name}, namespace: shop}}, spec: {{{spec}}}}}\n")
}

/// Returns the YAML of `container` with `fields` added.
pub(crate) fn add_container_fields(container: &str, fields: &str) -> String {
    container.replacen('{', &format!("{{{fields}, "), 1)
}

/// Repeats a workload's YAML, which makes the test helpers judge it at admission, both as a create and as an update.
pub(crate) fn repeat_as_old_and_new_object(workload_yaml: &str) -> String {
    workload_yaml.repeat(2)
}
