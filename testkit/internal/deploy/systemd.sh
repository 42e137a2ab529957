# The Debian package, in a container that has systemd as its first process.
install=$(block install package.sh)
(cd "$WORK/clone" && eval "$(head -1 <<<"$install")")
cp -a "$ROOTFS" root
rm -f root/etc/apt/sources.list
mkdir root/bin/dist
cp "$WORK"/clone/bin/dist/*.deb root/bin/dist/
systemd-nspawn -q -b -D root --register=no --keep-unit --private-network --link-journal=no --resolv-conf=off --console=passive >/dev/null &
spawn=$!
inside() { nsenter -at "$(pgrep -P $spawn -x systemd)" env -i PATH=/usr/sbin:/usr/bin "$@"; }
eventually 60 'running|degraded' inside systemctl is-system-running
diagnose() { inside journalctl -u clusterd --no-pager -n 30; }

state() { inside systemctl show clusterd -p ActiveState -p NRestarts -p MainPID | sort | xargs; }
ctl() { inside clusterctl "$@" --bootstrap-server 127.0.0.1:9092; }
config=/etc/lockstep/clusterd.properties

step "install; the ports are open when start returns"
inside SUDO_EDITOR='sed -i s/^#cluster-id/cluster-id/' bash -ec "$(tail +2 <<<"$install")" </dev/null
expect '^ok$' inside curl -sS 127.0.0.1:8080/readyz
ctl topics create orders
seq 100 | ctl produce orders
inside cmp /usr/share/lockstep/monitoring/alerts.yaml - <clusterd/metrics/alerts.yaml
inside cmp /usr/share/lockstep/monitoring/dashboard.json - <clusterd/metrics/dashboard.json

step "SIGHUP"
before=$(state)
inside systemctl kill -s HUP clusterd
eventually 10 'SIGHUP has no effect' inside journalctl -u clusterd
expect "^$before\$" state

step "a crash"
inside systemctl kill -s KILL clusterd
eventually 30 '=active .*NRestarts=1' state
expect $'\n100$' ctl consume orders --to-end

step "a wrong setting fails the unit once"
inside sed -i '$a log.retention.hours=week' $config
refused 'failed' inside systemctl restart clusterd
expect 'ActiveState=failed' state # between two restarts it would be activating
expect 'log.retention.hours' inside journalctl -u clusterd -p err

step "warnings have their priority"
inside sed -i -e '$c insecure-listen=true' -e 's/^http-listen=.*/http-listen=0.0.0.0:8080/' $config
inside systemctl restart clusterd
eventually 10 'level=WARN.*is open' inside journalctl -u clusterd -p warning
refused '^$' grep level=INFO <(inside journalctl -u clusterd -p warning)

step "a reinstall keeps the process, and a purge the data"
before=$(state)
inside bash -c 'apt-get install -qq --reinstall /bin/dist/*.deb'
expect "^$before\$" state
inside apt-get purge -qq lockstep
expect 'MainPID=0' state
inside test -d /var/lib/lockstep/broker-1
kill $spawn
wait $spawn || true
