# Runs before the commands of each page, in an empty directory and a process group of its own.
set -eo pipefail
exec 3>&1 4<&0 </dev/null
({ read -r _ <&4 || kill -9 0; } &)
export GOBIN=$PWD/bin LOCKSTEP_HTTP=127.0.0.1:8080
export LOCKSTEP_RATE=2000 # keeps the demo from starving the pages that run beside it
PATH=${TESTKIT_BINARIES:-$GOBIN}:$PATH

begin_block() {
  echo "== $1:$2 (${SECONDS}s)"
  output=$PWD/block-$2.out in_block=1
  exec >"$output" 2>&1
}

end_block() {
  exec >&3 2>&3
  in_block=
  cat "$output"
}

finish() {
  local status=$?
  set +e
  if [ -n "$in_block" ]; then end_block; fi
  if [ "$status" != 0 ]; then tail -n 10 ./*.log; fi
  { kill -9 $(jobs -pr); wait; } 2>/dev/null
  exit "$status"
}
trap finish EXIT

# Go commands run in the checkout. `go test` is what is running now, and only a long run really installs.
go() {
  if [ "$1" = install ]; then # go install skips the slow link step when it finds current binaries
    mkdir -p "$GOBIN" && cp "$(type -P clusterd)" "$(type -P clusterctl)" "$GOBIN"
    [ -n "$TESTKIT_LONG" ] || return 0
  fi
  if [ "$1" != test ]; then (cd "$CHECKOUT" && command go "$@"); fi
}

expect() {
  grep -Eq -- "$1" "$output" || { echo "the output does not match: $1"; return 1; }
}

eventually() {
  local pattern=$1 deadline=$((SECONDS + 90)) seen
  shift
  until seen=$("$@" 2>&1); grep -Eq -- "$pattern" <<<"$seen"; do
    if ((SECONDS > deadline)); then
      printf '%s never matched %s:\n%s\n' "$*" "$pattern" "$seen"
      return 1
    fi
    sleep 0.1
  done
}

await_site() { eventually '"pid"' cat "$1/run.json"; }

start_site() {
  local site=$1 listeners
  shift
  case $site in
    east) listeners=(127.0.0.1:9092 127.0.0.1:4222 127.0.0.1:8080) ;;
    west) listeners=(127.0.0.1:29092 127.0.0.1:24222 127.0.0.1:28080) ;;
    north) listeners=(127.0.0.1:39092 127.0.0.1:34222 127.0.0.1:38080) ;;
    *) echo "unknown site $site"; return 1 ;;
  esac
  rm -f "$site/run.json"
  clusterd serve --cluster-id "$site" --data-dir "$site" --set group.initial.rebalance.delay.ms=0 \
    --kafka-listen "${listeners[0]}" --nats-listen "${listeners[1]}" --http-listen "${listeners[2]}" "$@" >>"$site.log" 2>&1 &
  echo $! >"$site.pid"
  await_site "$site"
}

# kill_site SITE [SIGNAL]
kill_site() {
  kill -s "${2:-KILL}" "$(cat "$1.pid")"
  wait "$(cat "$1.pid")" 2>/dev/null || true
}

set_up_sites() {
  start_site east
  start_site west
  echo bootstrap.servers=127.0.0.1:9092 >dr.properties
  clusterctl topics create orders --bootstrap-server 127.0.0.1:9092
  printf 'order-%s\n' 1 2 3 | clusterctl produce orders --bootstrap-server 127.0.0.1:9092
  clusterctl consume orders --group billing --to-end --bootstrap-server 127.0.0.1:9092
}

set_up_mirror() {
  clusterctl mirrors --bootstrap-server 127.0.0.1:29092 --create --mirror dr --mirror-config dr.properties
  clusterctl mirrors --bootstrap-server 127.0.0.1:29092 --start --mirror dr --topics 'orders.*' --sync --wait
}

# start_nodes ID... runs east as a multi-node site.
start_nodes() {
  local id
  local kafka=(127.0.0.1:9092 127.0.0.1:9093 127.0.0.1:9094 127.0.0.1:9095) nats=(127.0.0.1:4222 127.0.0.1:4223 127.0.0.1:4224 127.0.0.1:4225)
  local http=(127.0.0.1:8080 127.0.0.1:8081 127.0.0.1:8082 127.0.0.1:8083) peer=(127.0.0.1:9192 127.0.0.1:9193 127.0.0.1:9194 127.0.0.1:9195)
  for id; do
    rm -f "east-$id/run.json"
    clusterd serve --cluster-id east --etcd "$etcd" --node-id "$id" --data-dir "east-$id" --segment-bytes 4194304 --peer-listen "${peer[id - 1]}" \
      --kafka-listen "${kafka[id - 1]}" --nats-listen "${nats[id - 1]}" --http-listen "${http[id - 1]}" >>"east-$id.log" 2>&1 &
    echo $! >"east-$id.pid"
  done
  for id; do await_site "east-$id"; done
}

stop_node() {
  kill_site "east-$1" TERM
  eventually "^$1 .* down " clusterctl brokers list
}

set_up_nodes() {
  start_nodes 1 2 3
  clusterctl topics create orders --partitions 4 --bootstrap-server 127.0.0.1:9092
  printf 'order-%s\n' 1 2 3 | clusterctl produce orders --bootstrap-server 127.0.0.1:9092
}
