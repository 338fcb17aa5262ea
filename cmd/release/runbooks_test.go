package main

import (
	"strings"
	"testing"
)

var threeNodes = []string{"n1", "n2", "n3"}

// pullAsRobot uses what a client has stored once: the CA and a pull secret.
const pullAsRobot = `skopeo copy --all --authfile pull-secret.json docker://registry.example.net/atoll oci:$(mktemp -d)`

// One cluster of the production guide goes through the pages for later days.
func TestRunbooks(t *testing.T) {
	s := newFloatingSite(t, productionDisks, "n1", "n2", "n3", "admin")
	admin := s.machines["admin"]
	admin.run(`cp /dist/*.deb /dist/*_oci.tar .`)
	guide := steps(t, "production.md")
	s.follow(guide[:len(guide)-2]...) // The rest is monitoring and the upgrade.
	admin.run(`atoll robot add puller --pull atoll | skopeo login --authfile pull-secret.json --username puller --password-stdin registry.example.net`)
	for _, story := range []func(*site){reinstall, loseAllMachines, renumber, rename, moveToCompanyCertificate} {
		story(s)
		admin.await(`atoll status --check` + hasThreeVoters)
	}
}

func reinstall(s *site) {
	const helperIsCurrent = `[ /proc/$(systemctl show atoll-address --value --property MainPID)/exe -ef /usr/bin/atoll ]`
	// Only the helper's own user, with its capabilities, may look at its program.
	const check = `setpriv --reuid atoll --regid atoll --clear-groups --inh-caps +net_admin,+net_raw --ambient-caps +net_admin,+net_raw ` + helperIsCurrent
	n1, n2 := s.machines["n1"], s.machines["n2"]
	pid := n1.run(`echo ` + mainPID)
	n1.run(`systemd-run --unit watch --property StandardOutput=file:/root/changes ip -oneline monitor address`)
	n1.await(`grep /32 changes`)
	n1.run(`dpkg --install --force-confold atoll_*.deb; [ ` + mainPID + ` = ` + pid + ` ]; ` + check)
	// The first node has all addresses for a minute, and keeps one. Six renewals take longer than its lifetime.
	before := n1.run(`wc -l < changes`)
	n1.await(`tail -n +` + before + ` changes | grep -o '[0-9.]*/32' | sort | uniq -c | awk '$1 > 6' | grep .`)
	n1.run(`for address in $(ip address | grep -o '[0-9.]*/32'); do if grep "Deleted.* $address" changes; then exit 1; fi; done`)

	n2.run(`apt remove -y atoll`)
	n2.refuse(`systemctl is-active atoll-address`, "inactive")
	n2.run(`apt install -y ./atoll_*.deb; systemctl enable --now atoll; ` + check)
}

func loseAllMachines(s *site) {
	const place = ` /mnt/backup/atoll --key-file /etc/atoll/backup.key`
	const listFiles = `cd /mnt/backup/atoll; find * -type f | sort | xargs sha256sum`
	admin := s.machines["admin"]
	s.machines["n1"].await(`runuser -u atoll -- atoll backup --data /var/lib/atoll --blobs --to` + place) // This stands for the night.
	for _, name := range threeNodes {
		s.destroy(name)
	}
	for _, name := range threeNodes {
		s.boot(name)
	}
	n1 := s.machines["n1"]
	files := n1.run(listFiles)
	page := steps(s.host.t, disasterGuide)
	s.follow(page[:2]...)
	n1.run(`atoll init --dry-run --host registry.example.org --backup-to /mnt/backup/atoll --backup-key-file /etc/atoll/backup.key`,
		"CA covers only example.net", "had the floating addresses "+s.subnet+".11,")
	s.follow(page[2 : len(page)-2]...)
	if n1.run(listFiles) != files || strings.Count(s.printed, "password of admin") != 1 {
		s.host.t.Error("the new cluster has changed the old backups, or made an administrator")
	}
	s.follow(page[len(page)-2:]...)
	admin.run(pullAsRobot + `; skopeo copy --all oci:restored docker://registry.example.net/again`)
	admin.run(`for end in 11 12 13; do curl --cacert /etc/docker/certs.d/registry.example.net/*.crt \
		--resolve registry.example.net:443:` + s.subnet + `.$end https://registry.example.net/v2/; done`)
	n1.run(`atoll backup check --from` + place)
}

func renumber(s *site) {
	page := steps(s.host.t, renumberGuide)
	s.follow(page[0])
	n3 := s.network + " " + s.container("n3")
	s.host.run(`docker network disconnect ` + n3)
	s.host.run(`docker network connect --ip ` + s.subnet + `.33 --alias n3.example.net --alias n3.rack2.example.net ` + n3)
	s.follow(page[1:]...)
	for _, m := range s.machines { // This stands for DNS, and has the next page's name too.
		m.run(`others=$(grep -v registry.example.net /etc/hosts)
			printf '%s\n' "$others" ` + s.subnet + `.{11,12,14}' registry.example.net images.example.org' > /etc/hosts`)
	}
	s.machines["admin"].run(pullAsRobot+`; getent hosts n3.example.net; atoll status --json`, s.subnet+".33", "n3.rack2.example.net:5100", s.subnet+".14")
}

func rename(s *site) {
	admin := s.machines["admin"]
	page := steps(s.host.t, renameGuide)
	s.follow(page[0])
	admin.run(pullAsRobot)
	s.follow(page[1:3]...)
	admin.run(pullAsRobot)
	s.follow(page[3:]...)
	admin.refuse(pullAsRobot, "not registry.example.net")
	s.addresses = append(s.addresses, "registry.example.net", "images.example.org")
}

func moveToCompanyCertificate(s *site) {
	admin := s.machines["admin"]
	admin.run(`atoll cluster certs --registry --dir company images.example.org {n1,n2,n3.rack2}.example.net; cp company/registry.* .; cp company/ca.crt company-ca.crt`)
	page := steps(s.host.t, certificateGuide)
	s.follow(page[:2]...)
	for _, name := range page[2].machines {
		s.follow(step{[]string{name}, page[2].script})
		admin.run(`skopeo copy --all docker://images.example.org/atoll oci:$(mktemp -d)`)
	}
	s.follow(page[3:]...)
	admin.run(`for node in n1 n2 n3.rack2; do curl --cacert company-ca.crt https://$node.example.net/v2/; done`)
}
