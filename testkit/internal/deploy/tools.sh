# Installs what .ci/deploy needs, and sets PATH, ROOTFS and CRDS.
cache=${XDG_CACHE_HOME:-$HOME/.cache}/lockstep/tools kubernetes=1.34.3

packages=(aardvark-dns buildah busybox-static conntrack containerd containernetworking-plugins curl debootstrap iproute2 iptables jq netavark openssl podman procps runc systemd-container)
if [ "$(dpkg-query -Wf '${db:Status-Status}\n' "${packages[@]}" 2>/dev/null | grep -cx installed)" != ${#packages[@]} ]; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${packages[@]}" >/dev/null
fi

if [ ! -x "$cache/deploy-$kubernetes/bin/kubelet" ]; then
  command -v micromamba >/dev/null || { echo "install micromamba, which fetches Kubernetes from conda-forge" >&2; exit 1; }
  micromamba create -y -q -p "$cache/deploy-$kubernetes" -c conda-forge kubernetes-{server,node,client}=$kubernetes \
    kubernetes-helm=3.19.0 coredns=1.8.4 docker-compose=5.5.1 prometheus=2.34.0 # Debian's cannot discover pods
fi
PATH=$cache/deploy-$kubernetes/bin:$PATH

# systemd boots this system, and the image is built on it.
export ROOTFS=$cache/deploy-bookworm
if [ ! -d "$ROOTFS" ]; then
  rm -rf "$ROOTFS.new"
  unshare --mount debootstrap --variant=minbase --include=git,systemd,systemd-sysv,dbus,sudo,curl bookworm "$ROOTFS.new" >/dev/null
  mv "$ROOTFS.new" "$ROOTFS"
fi

CRDS=$(go mod download -json github.com/prometheus-operator/prometheus-operator@v0.86.1 | jq -r .Dir)/example/prometheus-operator-crd
export CRDS
go mod download
.ci/tool nfpm >/dev/null
