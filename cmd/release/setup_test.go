package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// promptLine is a line of the README that begins with the machine on which it runs.
var promptLine = regexp.MustCompile(`(?m)^(\w+)\$ (.*)$`)

// The package and the README's lines give a cluster that takes a push from Docker, redirects, and outlives its first machine.
func TestReadme(t *testing.T) {
	s := newFloatingSite(t, "", "n1", "n2", "n3", "client")
	n1, n2, client := s.machines["n1"], s.machines["n2"], s.machines["client"]
	for name, m := range s.machines {
		m.run(`apt install -y /dist/*.deb`)
		m.run(fmt.Sprintf(`echo 127.0.1.1 %s.example.net %[1]s >> /etc/hosts`, name)) // Debian's installer writes this line.
	}
	client.run(`systemd-run dockerd --storage-driver=vfs --bridge=none --iptables=false --ip-forward=false`)
	client.await(`docker info`)
	client.run(`head -c 20M /dev/urandom > data; tar -c data | docker import - alpine`)

	t.Log("a dry run and a failed check change nothing")
	n1.run(`atoll init --host registry.example.net --dry-run`, `registry.url: "https://n1.example.net"`)
	n1.run(`atoll init --host registry.invalid --dry-run`, "redirects to this node stay off")
	n1.refuse(`atoll init --host registry.example.net --address `+client.run(`getent hosts n1 | cut -d" " -f1`), "own address")
	n1.run(`[ -z "$(dpkg --verify atoll; ls -A /var/lib/atoll)" ]; `+state, "ActiveState=inactive")

	readme := filetest.Read(t, filepath.Join(top, "README.md"))
	var lines []step
	for _, line := range promptLine.FindAllStringSubmatch(readme, -1) {
		lines = append(lines, step{[]string{line[1]}, line[2]})
	}
	s.follow(lines...)
	n1.await(`atoll status --check` + hasThreeVoters)
	t.Log(n2.run(`cat /etc/atoll.yaml /etc/default/atoll-address; atoll cluster address list; systemctl is-enabled atoll-address; `+state, "UnitFileState=enabled"))
	n1.refuse(`grep -si bootstrap /etc/atoll.yaml /run/atoll-init`, "")

	t.Log("Docker follows a redirect")
	const pull = `docker image prune --all --force; docker pull registry.example.net/alpine`
	client.await(`head -c 20M /dev/urandom > data; tar -c data | docker import - registry.example.net/alpine; docker push registry.example.net/alpine
		` + pull + `; for node in n1 n2 n3; do ssh $node curl --silent 127.0.0.1:5200/metrics; done | grep 'redirect_decisions_total.*"signed"} [1-9]'`)

	t.Log("the lines can be repeated, and keep an edited file")
	pid := n2.run(`echo '# mine' >> /etc/atoll.yaml; echo ` + mainPID)
	s.follow(lines[:3]...)
	n2.run(`grep '# mine' /etc/atoll.yaml; [ ` + mainPID + ` = ` + pid + ` ]`)

	t.Log("every address answers without the first node, which comes back with an empty disk")
	n1.run(`systemctl kill --signal KILL atoll; systemctl stop atoll; find /var/lib/atoll -mindepth 1 -delete`)
	n1.await(`! ip address | grep /32`)
	client.await(strings.NewReplacer(s.addresses...).Replace(`for address in 10.0.0.11 10.0.0.12 10.0.0.13; do
		curl --max-time 2 --cacert /etc/docker/certs.d/registry.example.net/*.crt \
			--resolve registry.example.net:443:$address https://registry.example.net/v2/; done`))
	client.run(pull)
	n1.refuse(`atoll init --host registry.example.net`, "a cluster answers")
	n1.await(`ssh n2 atoll node token create | atoll join n2.example.net --token-file -`)
	n1.await(`atoll status` + hasThreeVoters)
}
