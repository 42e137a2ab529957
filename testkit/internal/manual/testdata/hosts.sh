# Follows the prelude for docs/two-sites.md. The shell is the workstation. It runs in new network and mount namespaces,
# so nothing here touches the machine's network, and everything disappears with the last process.
hosts=$PWD/hosts
mount -t tmpfs tmpfs /run
ip link set lo up
ip link add switch type bridge
ip address add 192.0.2.100/24 dev switch
ip link set switch up
for n in 1 2; do
  host=192.0.2.$n
  mkdir -p "$hosts/$host"
  ln -s "$hosts/$host/lockstep/clusterd.log" "$host.log"
  ip netns add $host
  ip link add port$n type veth peer name eth0 netns $host
  ip link set port$n master switch up
  ip -n $host address add $host/24 dev eth0
  ip -n $host link set eth0 up
  ip -n $host link set lo up
done

# Dropping the replies makes a connection time out, as a firewall does.
open_only_kafka_ports() {
  for host in 192.0.2.1 192.0.2.2; do
    ip -n $host rule add ipproto tcp sport 1-9091 blackhole
    ip -n $host rule add to 192.0.2.100 lookup main # the workstation also reaches the console
    ip -n $host rule add ipproto tcp sport 9095-32767 blackhole
  done
}

# Each host has its own network and its own /srv.
ssh() { ip netns exec "$1" bash -ec 'mount --bind "$0" /srv; eval "$1"' "$hosts/$1" "$2"; }

stop_hosts() {
  local status=$?
  for host in 192.0.2.1 192.0.2.2; do
    kill -9 "$(cat "$hosts/$host/lockstep/clusterd.pid")" || true
    while [ -n "$(ip netns pids $host)" ]; do sleep 0.1; done
  done
  return "$status"
}
trap 'stop_hosts && :; finish' EXIT

await_host() { eventually "\"pid\": $(cat "$hosts/$1/lockstep/clusterd.pid")," cat "$hosts/$1/lockstep/data/run.json"; }

served_serial() { openssl s_client -connect "$1:9092" 2>/dev/null | openssl x509 -noout -serial; }
await_certificate() { eventually "$(openssl x509 -in "$1.pem" -noout -serial)" served_serial "$1"; }

as_app() { clusterctl "${@:2}" --bootstrap-server "$1:9092" --command-config app.properties; }

# Each batch uses new connections, so it meets the current certificate. The file acked lists what must survive.
start_load() {
  for ((batch = 0; ; batch++)); do
    seq -f "load-$batch-%g" 50 >batch
    as_app "$1" produce orders <batch >>load.log 2>&1 || { touch load.failed; break; }
    cat batch >>acked
  done &
  load=$!
  await_acks
}

stop_load() {
  kill "$load" || true
  wait "$load" || true
}

await_acks() { eventually . tail -n "+$(($(wc -l <acked) + 100))" acked; }

count_lost() { echo "lost $(comm -23 <(sort acked) <(as_app "$1" consume orders --to-end | sort) | wc -l) of $(wc -l <acked)"; }
nothing_lost() {
  eventually '^lost 0 ' count_lost "$1"
  count_lost "$1"
}

no_password_stored() {
  local status=0
  grep -rlFf <(cat ./*.password) "$hosts"/*/lockstep/{clusterd.log,data/*/log} block-*.out || status=$?
  test "$status" = 1
}
