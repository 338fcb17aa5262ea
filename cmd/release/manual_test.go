package main

import "testing"

const (
	mainPID = `$(systemctl show atoll --value --property MainPID)`
	running = `curl --silent 127.0.0.1:5200/metrics | grep ^atoll_build_info`
	state   = `systemctl show atoll --property ActiveState,SubState,UnitFileState,StatusText,NRestarts,ExecMainStatus`
)

// docs/install.md makes a cluster, and package and unit do what it says.
func TestInstall(t *testing.T) {
	s := newSite(t, "", "n1", "n2", "n3")
	n1, n2, n3 := s.machines["n1"], s.machines["n2"], s.machines["n3"]
	for _, m := range s.machines {
		m.run(`cp /dist/*.deb .`)
	}
	n3.run(`apt install ./*.deb; `+state, "ActiveState=inactive", "UnitFileState=disabled")
	n3.refuse(`atoll status`, "systemctl start atoll")
	n3.refuse(`systemctl start atoll`, "failed")
	n3.await(`systemctl stop atoll; journalctl --unit atoll --priority err | grep 'set bootstrap'`)

	s.follow(steps(t, "install.md")...)
	n1.await(`atoll status --check` + hasThreeVoters)
	n2.run(`curl --fail --cacert /etc/atoll/ca.crt --user bob:$(atoll user add bob) https://n2:5000/v2/`)

	t.Log("the unit's restrictions hold, and leave the node its metrics")
	t.Log(n1.run(`systemd-analyze security --threshold=19 atoll | tail -1`))
	n1.run(`cat /proc/`+mainPID+`/{status,mounts}`, "NoNewPrivs:\t1", "CapEff:\t0000000000000400", " /usr ")
	n1.run(`curl --silent 127.0.0.1:5200/metrics | grep ^process_`, "process_start_time_seconds", "process_open_fds")

	t.Log("reloads restart nothing")
	pid := n1.run(`echo ` + mainPID)
	n1.refuse(`echo 'colour: red' >> /etc/atoll.yaml; systemctl reload atoll`, "failed")
	n1.await(`journalctl --unit atoll --priority err | grep 'keeping the old one'`)
	n1.run(`sed -i /^colour/d /etc/atoll.yaml; systemctl reload atoll`)
	n1.run(`echo 'backup.to: /mnt/unmounted' >> /etc/atoll.yaml; systemctl reload atoll; sed -i /^backup.to/d /etc/atoll.yaml`)

	t.Log("nor does an upgrade to a release with other default settings, and it keeps settings, keys and data")
	if err := runRelease("-out", dist+"/next", "-version", "1.2.0", "-formats", "deb,rpm", "-gzip=0"); err != nil {
		t.Fatal(err)
	}
	n1.run(`dpkg-deb --raw-extract /dist/next/*.deb next; echo '# new' >> next/etc/atoll.yaml; dpkg-deb -Znone --build next /opt/next.deb`)
	n1.run(`atoll image import /dist/*_oci.tar; sha256sum /etc/atoll.yaml /etc/atoll/* /var/lib/atoll/node.json > before`)
	n1.run(`apt install -y -o Dpkg::Options::=--force-confold /opt/next.deb 2>&1; [ `+mainPID+` = `+pid+` ]; `+state,
		"1 upgraded", "still runs", "SubState=running", "UnitFileState=enabled", "StatusText=ready")
	n1.run(`sha256sum --check before; tail -1 /etc/atoll.yaml.dpkg-dist; dpkg --status atoll`, "# new", "Maintainer: "+noMaintainer)
	n1.run(running, `"v`+testVersion+`"`)
	n1.run(`atoll upgrade check --wait 1m; systemctl restart atoll; `+running, `"v1.2.0"`)
	n1.run(`atoll image export atoll:`+testVersion+` --to kept.tar; atoll user list`, "bob")

	t.Log("a log file is rotated")
	n2.run(`echo 'log.file: /var/log/atoll/atoll.log' >> /etc/atoll.yaml; systemctl restart atoll; atoll node health`)
	n2.run(`logrotate --force /etc/logrotate.d/atoll; cat /var/log/atoll/atoll.log.1`, "atoll starts")
	n2.await(`systemctl reload atoll; grep reloading /var/log/atoll/atoll.log`)

	t.Log("the watchdog ends nodes that hang, and spares the one that has lost its quorum")
	for name, limit := range map[string]string{"n1": "15s", "n2": "40s", "n3": "40s"} {
		s.machines[name].run(`printf '[Service]\nWatchdogSec=` + limit + `' | install -D -m 644 /dev/stdin /run/systemd/system/atoll.service.d/test.conf
			systemctl daemon-reload; systemctl restart atoll`)
	}
	pid = n1.run(`echo ` + mainPID)
	n2.run(`kill -STOP ` + mainPID)
	n3.run(`kill -STOP ` + mainPID)
	n1.await(state + ` | grep 'StatusText=not ready'`)
	n1.refuse(`atoll node health`, "not ready")
	n1.run(`atoll node health --probe read`)
	for _, m := range []shell{n2, n3} {
		m.await(`journalctl --unit atoll | grep 'Watchdog timeout'; systemctl is-active atoll; atoll node health`)
	}
	n1.await(`[ ` + mainPID + ` = ` + pid + ` ]; atoll status --check` + hasThreeVoters)

	t.Log("a removed node stays down")
	n1.run(`atoll node remove n3 --force`)
	n3.await(`systemctl is-failed atoll`)
	n3.run(state, "ExecMainStatus=3", "SubState=failed")

	t.Log("data outlives the package, unless a purge is told otherwise")
	n2.run(`apt remove -y atoll; grep ^join /etc/atoll.yaml; `+state, "ActiveState=inactive")
	n2.run(`apt install ./*.deb; systemctl start atoll; atoll node health --wait 1m; atoll user list`, "bob")
	n2.run(`apt purge -y atoll; [ ! -e /etc/atoll.yaml ]; ls /var/lib/atoll/node.json /etc/atoll/registry.key`)
	n3.run(`echo yes | DEBIAN_FRONTEND=teletype dpkg --purge atoll; [ ! -e /var/lib/atoll ]; [ ! -e /etc/atoll ]`, "Delete this node's data")
	n1.run(`mkdir /var/lib/atoll/more; touch /opt/mine; mount --bind /opt /var/lib/atoll/more; mv /etc/atoll /srv; ln -s /srv/atoll /etc/atoll
		echo atoll atoll/purge-data boolean true | debconf-set-selections; dpkg --purge atoll; ls /opt/mine /srv/atoll/registry.key; [ ! -e /var/log/atoll ]`)

	t.Log("the rpm does the same")
	n3.run(`userdel atoll; rpm --install --nodeps /dist/*.rpm; `+state, "ActiveState=inactive")
	n3.run(`echo 'bootstrap: true' >> /etc/atoll.yaml; systemctl start atoll; atoll node health`)
	n3.run(`pid=` + mainPID + `; rpm --upgrade --nodeps /dist/next/*.rpm; [ $pid = ` + mainPID + ` ]; grep ^bootstrap /etc/atoll.yaml`)
	n3.run(`echo 'join: [n2:5100]' >> /etc/atoll.yaml; systemctl restart atoll; atoll status; `+running, "although join names n2:5100", `"v1.2.0"`)
	n3.run(`rpm --erase atoll; ls /var/lib/atoll/node.json; `+state, "ActiveState=inactive")
}

const productionDisks = "--volume /var/lib/atoll --volume $PWD/backup:/mnt/backup"

func TestProduction(t *testing.T) {
	s := newFloatingSite(t, productionDisks, "n1", "n2", "n3", "admin")
	followGuide(t, s, "admin", steps(t, "production.md"))
	s.machines["n2"].run(`ls /mnt/backup/atoll/encrypted.age`)
}

func TestProductionWithHAProxy(t *testing.T) {
	s := newSite(t, productionDisks, "n1", "n2", "n3", "admin")
	shared := steps(t, "production.md")
	followGuide(t, s, "alice", append(steps(t, haproxyGuide), shared[len(shared)-2:]...)) // Those are monitoring and the upgrade.

	t.Log("HAProxy prefers its own node, and does without it")
	const ask = `for i in {1..6}; do curl --silent --insecure https://n2/v2/own/tags/list; done`
	n2 := s.machines["n2"]
	const answered = `$(curl --silent n3:5200/metrics | grep '_total.*"401"')`
	n2.run(`curl --silent --insecure https://n3/v2/; before=`+answered+`; `+ask+`; [ "$before" = "`+answered+`" ]`, "UNAUTHORIZED")
	n2.run(`systemctl kill --signal KILL atoll; `+ask, "errors")
}

// followGuide checks that a guide leads to a registry that is backed up, serves without a machine, and reports its loss.
func followGuide(t *testing.T, s *site, user string, guide []step) {
	admin := s.machines["admin"]
	admin.run(`cp /dist/*.deb /dist/*_oci.tar .`)
	s.follow(guide...)

	admin.await(`atoll status --check` + hasThreeVoters)
	s.machines["n3"].run(`journalctl --unit atoll | grep -c 'atoll starts' | grep -x 2`) // the upgrade's loop has reached its end
	admin.refuse(`skopeo inspect --no-creds docker://registry.example.net/atoll`, "unauthorized")
	admin.run(`for node in n1 n2 n3; do ssh $node cat /var/log/atoll/audit.log; done | grep '"push"'`, "user:"+user, `"client":"`+admin.run(`hostname -i`))
	awaitSeries := func(query string) {
		t.Helper()
		admin.await(`curl --silent 127.0.0.1:9090/api/v1/query --data-urlencode 'query=` + query + `' | grep '"value"'`)
	}
	awaitSeries(`sum(up) == 3 and count(atoll_backup_last_success_timestamp_seconds > 0) == 3 and absent(ALERTS)`)

	s.host.run(`docker kill ` + s.container("n1"))
	awaitSeries(`ALERTS{alertname="AtollNodeDown",name="n1"}`) // pending: it fires after minutes
	admin.run(`skopeo copy --all docker://registry.example.net/atoll oci:pulled; skopeo copy --all oci:pulled docker://registry.example.net/again`)
}

// docs/edges.md starts an edge, and its unit does what the page says.
func TestEdgeUnit(t *testing.T) {
	const pull = `skopeo copy --all --src-tls-verify=false --src-creds ann:$(cat password) docker://127.0.0.1:5000/atoll:` + testVersion + ` oci:$(mktemp -d)`
	s := newSite(t, "", "n1", "admin")
	n1, host := s.machines["n1"], s.machines["admin"]
	s.machines["each host"] = host
	n1.run(`apt install /dist/*.deb; atoll cluster certs --registry --dir tls registry.example.net; install -m 640 -g atoll tls/registry.* /etc/atoll
		printf 'bootstrap: true\nregistry.listen: ":443"\n' >> /etc/atoll.yaml; systemctl start atoll; atoll node health --wait 1m
		atoll image import /dist/*_oci.tar; atoll user add ann --group admins > password; atoll edge token --group hosts > edge.token
		scp password edge.token tls/ca.crt admin:`)
	host.run(`apt install /dist/*.deb; install -D -m 644 ca.crt /etc/ssl/certs/registry.pem`)
	s.follow(steps(t, edgeGuide)...)
	n1.await(`atoll edge list | grep 'admin .* online'`)
	host.run(pull+`; cat /etc/containerd/certs.d/registry.example.net/hosts.toml`, "http://127.0.0.1:5000")

	t.Log("the watchdog replaces an edge that is frozen")
	host.run(`systemctl kill --signal STOP atoll-edge`)
	host.await(`journalctl --unit atoll-edge | grep 'Watchdog timeout'; ` + pull)

	t.Log("a removed edge stays down")
	n1.run(`atoll edge remove admin --group hosts`)
	host.await(`systemctl is-failed atoll-edge`)
	host.run(`systemctl show atoll-edge --property ExecMainStatus; [ ! -e /var/cache/atoll-edge/edge-blobs ]`, "ExecMainStatus=3")
}
