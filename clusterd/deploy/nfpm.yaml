# Used by package.sh; source paths are relative to its staging directory.
name: lockstep
version: ${VERSION}
arch: ${ARCH}
section: net
maintainer: The lockstep project
description: |
  Kafka-protocol cluster with synchronous mirroring between sites
  Contains the clusterd server and the clusterctl administration tool.
depends: [passwd]
umask: 0o022
contents:
  - {src: clusterd, dst: /usr/bin/clusterd}
  - {src: clusterctl, dst: /usr/bin/clusterctl}
  - {src: clusterctl, dst: /usr/bin/kafka-cluster-mirrors.sh, type: symlink}
  - {src: deploy/clusterd.service, dst: /lib/systemd/system/clusterd.service}
  - src: deploy/clusterd.properties
    dst: /etc/lockstep/clusterd.properties
    type: config|noreplace
    # clusterd refuses a file with passwords that other users can read.
    file_info: {mode: 0o600, owner: lockstep, group: lockstep}
  - {src: completion/clusterctl.bash, dst: /usr/share/bash-completion/completions/clusterctl}
  - {src: completion/clusterctl.zsh, dst: /usr/share/zsh/vendor-completions/_clusterctl}
  - {src: completion/clusterctl.fish, dst: /usr/share/fish/vendor_completions.d/clusterctl.fish}
  - {src: monitoring, dst: /usr/share/lockstep/monitoring, type: tree}
  - {src: README.md, dst: /usr/share/doc/lockstep/README.md}
  - {src: docs, dst: /usr/share/doc/lockstep/docs, type: tree}
scripts:
  preinstall: deploy/debian/preinst
  postinstall: deploy/debian/postinst
  preremove: deploy/debian/prerm
  postremove: deploy/debian/postrm
