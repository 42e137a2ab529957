# Sets podman up, with local stand-ins for the images that a registry would serve.
for dir in /var/lib /var/log /var/tmp /var/cache /opt /etc/cni /usr/libexec/kubernetes; do
  [ ! -d $dir ] || { mkdir -p "private$dir" && mount --bind "private$dir" $dir; }
done
export CONTAINERS_STORAGE_CONF=$PWD/storage.conf CONTAINERS_CONF=$PWD/containers.conf
printf '[storage]\ndriver="overlay"\ngraphroot="%s/storage"\nrunroot="/run/storage"\n' "$WORK" >storage.conf
cat >containers.conf <<END
[containers]
default_ulimits=[]
pids_limit=0
[engine]
cgroup_manager="cgroupfs"
events_logger="file"
[network]
network_backend="netavark"
network_config_dir="$PWD/networks"
END

# import DIRECTORY NAME [INSTRUCTION]…
import() {
  local changes=("ENV PATH=/usr/local/go/bin:/usr/local/bin:/usr/bin:/bin" "${@:3}")
  podman image exists "$2" || tar -C "$1" -c . | podman import -q "${changes[@]/#/--change=}" - "$2" >/dev/null
}
mkdir -p busybox/{bin,etc,tmp,var/lib,usr/local/bin}
chmod 1777 busybox/tmp
cp /bin/busybox busybox/bin/
for applet in $(/bin/busybox --list | grep -vx busybox); do ln -s busybox "busybox/bin/$applet"; done
echo root:x:0:0::/root:/bin/sh >busybox/etc/passwd
echo root:x:0: >busybox/etc/group
# Debian's busybox lacks Alpine's adduser. This one takes: -D -u UID -h HOME NAME
cat >busybox/bin/adduser <<'END'
#!/bin/sh
echo "$6:x:$3:$3::$5:/bin/sh" >>/etc/passwd && echo "$6:x:$3:" >>/etc/group && mkdir -p "$5" && chown "$3:$3" "$5"
END
chmod +x busybox/bin/adduser
import busybox localhost/alpine:3.22
import busybox localhost/pause:1 'ENTRYPOINT ["/bin/sleep","999999"]'
import "$ROOTFS" localhost/golang:1.27-bookworm 'ENV GOPROXY=off' 'ENV GOMODCACHE=/mod' 'ENV GOCACHE=/cache'
etcd_image=$(sed -n 's/^etcdImage: //p' clusterd/deploy/helm/trial/values.yaml)
cp "$WORK/bin/etcd" busybox/usr/local/bin/
import busybox "$etcd_image"

# docker runs the manual's commands on podman. A build uses this machine's Go and its caches.
docker() {
  case $1 in
    build) (cd "$WORK/clone" && buildah build --quiet --layers --format docker --pull-never --isolation chroot -v "$(go env GOROOT):/usr/local/go:ro" \
      -v "$(go env GOMODCACHE):/mod" -v "$(go env GOCACHE):/cache" "${@:2}") ;;
    push) podman save -q "$2" | ctr -n k8s.io images import - ;;
    compose) compose "${@:2}" ;;
    *) podman "$@" ;;
  esac
}
