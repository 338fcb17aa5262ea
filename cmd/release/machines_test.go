package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// debian writes a root file system, whose machines let each other in by ssh. They reach no mirror, so it has what the
// pages install.
const debian = `mmdebstrap --quiet --variant=minbase \
	--include=systemd,dbus,openssh-server,curl,logrotate,haproxy,prometheus,skopeo,rpm,docker.io,iproute2,ca-certificates \
	--customize-hook='chroot "$1" sh -ec "
		systemctl disable haproxy prometheus docker docker.socket containerd
		systemctl mask systemd-sysctl systemd-binfmt proc-sys-fs-binfmt_misc.automount timers.target getty.target
		rm /etc/apt/sources.list
		ssh-keygen -q -t ed25519 -N \"\" -f /root/.ssh/id_ed25519
		cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
		echo StrictHostKeyChecking accept-new > /root/.ssh/config"' bookworm -`

// boot starts systemd, which needs to write below the container's own control group, of version 1 or 2.
const boot = `mount -o remount,bind,rw /sys/fs/cgroup/systemd || mount -o remount,bind,rw /sys/fs/cgroup; exec /lib/systemd/systemd`

// hasThreeVoters follows 'atoll status'.
const hasThreeVoters = ` | grep -cE '^n[123] .* (voter|leader)' | grep -x 3`

// site has machines on a network that leads nowhere else.
type site struct {
	host    shell
	network string
	// subnet has the first three numbers of its addresses.
	subnet string
	// image and flags are those of docker for each machine.
	image, flags string
	machines     map[string]shell
	// addresses has pairs: one of the manual, and the real one.
	addresses []string
	// printed has all output of the steps so far.
	printed string
}

// newSite boots machines, with these flags of docker for their disks. Their image stays for the next run.
func newSite(t *testing.T, mounts string, names ...string) *site {
	t.Helper()
	return bootSite(t, false, mounts, names)
}

// newFloatingSite is newSite with three spare addresses, to which the registry's name resolves.
func newFloatingSite(t *testing.T, mounts string, names ...string) *site {
	t.Helper()
	return bootSite(t, true, mounts, names)
}

func bootSite(t *testing.T, floating bool, flags string, names []string) *site {
	t.Helper()
	if !*withMachines {
		t.Skip("takes minutes: run it with -machines")
	}
	needRelease(t, "docker", "mmdebstrap")
	s := &site{host: newShell(t), network: fmt.Sprint("atoll-", t.Name(), "-", os.Getpid()), machines: map[string]shell{}}
	s.image = fmt.Sprintf("atoll-test-debian:%.6x", sha256.Sum256([]byte(debian)))
	s.flags = flags
	s.host.build(`docker image inspect ` + s.image + ` || { ` + debian + ` > root.tar; docker import root.tar ` + s.image + `; }`)
	// Docker finds a free subnet, but lets a machine choose its address only in one that was named.
	subnet := s.host.run(`docker network inspect --format '{{(index .IPAM.Config 0).Subnet}}' $(docker network create --internal ` + s.network + `)`)
	s.host.run(`docker network rm ` + s.network + `; docker network create --internal --subnet ` + subnet + ` ` + s.network)
	t.Cleanup(func() { s.host.run(`docker network rm ` + s.network) })
	s.subnet, _, _ = strings.CutLast(subnet, ".")
	if floating {
		s.flags += " --cap-add NET_ADMIN"
		s.addresses = append(s.addresses, "10.0.0.14", s.subnet+".14")
		for _, end := range []string{".11", ".12", ".13"} {
			s.addresses = append(s.addresses, "10.0.0"+end, s.subnet+end)
			s.flags += " --add-host registry.example.net:" + s.subnet + end
		}
	}
	for i, name := range names {
		t.Cleanup(func() {
			if m, booted := s.machines[name]; booted && t.Failed() {
				t.Log(m.try(`journalctl --lines 30 --unit atoll --unit atoll-address --unit atoll-edge --unit haproxy`))
			}
			s.destroy(name)
		})
		if name != "admin" && !floating {
			s.boot(name, "registry.example.net")
		} else {
			s.boot(name)
		}
		s.addresses = append(s.addresses, fmt.Sprint("10.0.0.", i+1), s.machines[name].run(`hostname -i`))
	}
	return s
}

// boot starts a new machine, with these further names in DNS.
func (s *site) boot(name string, aliases ...string) {
	flags := s.flags
	for _, alias := range append(aliases, name, name+".example.net") {
		flags += " --network-alias " + alias
	}
	// SYS_ADMIN lets systemd make the unit's mounts. The name server is none, so that no question leaves.
	s.host.run(fmt.Sprintf(`docker run --detach --name %s --hostname %s --network %s --dns 127.0.0.1 --env container=docker \
		--cgroupns private --cap-add SYS_ADMIN --tmpfs /run --volume $DIST:/dist:ro %s %s sh -c '%s'`, s.container(name), name, s.network, flags, s.image, boot))
	s.machines[name] = shell{s.host.t, []string{"docker", "exec", "--workdir=/root", "--env=DEBIAN_FRONTEND=noninteractive", s.container(name)}}
	s.machines[name].await(`systemctl is-active multi-user.target`)
}

// destroy ends a machine without warning, and deletes its disks.
func (s *site) destroy(name string) { s.host.run(`docker rm --force --volumes ` + s.container(name)) }

func (s *site) container(name string) string { return s.network + "-" + name }

// step is a block of commands whose first line says where they run.
type step struct {
	machines []string
	script   string
}

var (
	stepBlock    = regexp.MustCompile("(?s)```sh\n# on ([^\n]+)\n(.*?)```")
	commandName  = regexp.MustCompile(`^atoll (cluster |node )?\S+`)
	notInAnchor  = regexp.MustCompile(`[^\w -]`)
	atollCommand = regexp.MustCompile(`(?m)(?:^ *|; |\.net )(atoll [^\n\\<>|&#)]+)`)
)

// These guides are sections of longer pages.
const (
	haproxyGuide     = "proxies.md#three-machines-with-haproxy"
	renumberGuide    = "addresses.md#change-a-machines-address"
	renameGuide      = "addresses.md#rename-the-registry"
	disasterGuide    = "restore.md#all-machines-are-gone"
	certificateGuide = "tls.md#use-your-companys-certificate"
	edgeGuide        = "edges.md#run-an-edge-on-each-host"
)

// pageSection returns the ## section that has an anchor, with its subsections. Without an anchor, it returns the whole text.
func pageSection(text, anchor string) string {
	if anchor == "" {
		return text
	}
	for _, section := range strings.Split(text, "\n## ")[1:] {
		heading, body, _ := strings.Cut(section, "\n")
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-") == anchor {
			return body
		}
	}
	return ""
}

// steps returns the steps of "page.md", or of the section "page.md#anchor".
func steps(t *testing.T, page string) (all []step) {
	t.Helper()
	file, anchor, _ := strings.Cut(page, "#")
	text, err := os.ReadFile(filepath.Join(top, "docs", file))
	for _, block := range stepBlock.FindAllStringSubmatch(pageSection(string(text), anchor), -1) {
		all = append(all, step{strings.Split(block[1], ", "), block[2]})
	}
	if len(all) == 0 {
		t.Fatalf("%s has no steps: %v", page, err)
	}
	return all
}

// follow does what a page says.
func (s *site) follow(steps ...step) {
	s.host.t.Helper()
	for _, step := range steps {
		for _, name := range step.machines {
			output := s.machines[name].run("exec 2>&1\n" + s.paste(strings.NewReplacer(s.addresses...).Replace(step.script)))
			s.host.t.Logf("%s:\n%s", name, output)
			s.printed += output + "\n"
		}
	}
}

var (
	printedToken       = regexp.MustCompile(`(?s).*(atoll1\.\S+)`)
	printedFingerprint = regexp.MustCompile(`(?s).*fingerprint +(\w{64})`)
	printedPassword    = regexp.MustCompile(`(?s).*password of admin is shown only now: (\S+)`)
	asksForToken       = regexp.MustCompile(`(?m)^atoll join .*--token-file -`)
	asksForPassword    = regexp.MustCompile(`(?m)^\w+ login .*--username admin`)
)

// paste does what a person does with the latest output: it fills in the fingerprint, and answers questions on a terminal.
func (s *site) paste(script string) string {
	const onTerminal = `script --quiet --return --command '$0' /dev/null <<< `
	if token := printedToken.FindStringSubmatch(s.printed); token != nil {
		script = asksForToken.ReplaceAllString(script, onTerminal+token[1])
	}
	if password := printedPassword.FindStringSubmatch(s.printed); password != nil {
		script = asksForPassword.ReplaceAllString(script, onTerminal+password[1])
	}
	if fingerprint := printedFingerprint.FindStringSubmatch(s.printed); fingerprint != nil {
		script = strings.ReplaceAll(script, "FINGERPRINT", fingerprint[1])
	}
	return script
}
