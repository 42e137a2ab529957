# The image and the Compose file, on podman's Docker API.
. "$parts/images.sh"
export DOCKER_HOST=unix:///run/podman.sock DOCKER_CONFIG=$PWD/docker
mkdir docker && echo {} >docker/config.json
podman system service -t 0 $DOCKER_HOST &
# podman leaves health checks to timers of systemd.
while sleep 3; do for id in $(podman ps -q); do podman healthcheck run "$id" || true; done; done >/dev/null 2>&1 &
diagnose() { for id in $(podman ps -aq); do podman logs --tail 20 "$id"; done; }

# Compose builds only with Docker's BuildKit, so it gets the image under the names that it would have built.
compose() {
  podman tag lockstep lockstep-east lockstep-west
  docker-compose --progress quiet "${@/#--build/--no-build}"
}

step "one container"
manual install 'docker run'
eventually 30 'Created' clusterctl topics create orders --bootstrap-server 127.0.0.1:9092
expect 'Produced 1' clusterctl produce orders --bootstrap-server 127.0.0.1:9092 <<<order-1
podman stop lockstep
expect '^0$' podman inspect -f '{{.State.ExitCode}}' lockstep
refused 'published port' timeout 20 podman run --rm -p 127.0.0.1:9092:9092 lockstep

step "the quick start on Compose"
manual install 'compose.yaml up'
eval "$(block quick-start 'topics create orders' | sed 's/servers=127.0.0.1:9092/servers=east:19092/')" >mirror.log 2>&1
refused '^$' grep 'cannot be reached' mirror.log
manual quick-start '--max-messages 2'
eventually 30 'orders +0 +2 +3 +1' manual quick-start 'groups describe billing'
manual install 'compose.yaml kill'
eval "$(block quick-start '--failover --mirror dr' | grep -v ^kill)"
expect $'order-3\norder-4' manual quick-start 'echo order-4'
manual install 'compose.yaml down'
