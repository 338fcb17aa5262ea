//go:build linux

package deploytest

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/jepsen/netlab"
)

// pod runs containers as a kubelet does: with an address of its own, as the pod's user, in a root that has only the program and the volumes.
type pod struct {
	template
	k       *kubernetes
	host    *netlab.Host
	volumes map[string]string // folders by name

	process     *exec.Cmd
	log         filetest.Log
	ended       chan struct{}
	terminating atomic.Bool
}

// prepare makes a pod's network and volumes, and runs its init containers.
func (k *kubernetes) prepare(name string, from template) *pod {
	t, dir := k.t, k.t.TempDir()
	host, err := k.network.Add(dir)
	check(t, err)
	p := &pod{template: from, k: k, host: host, volumes: map[string]string{}, ended: make(chan struct{})}
	p.Metadata.Name = name
	p.Metadata.Labels = map[string]string{"statefulset.kubernetes.io/pod-name": name}
	maps.Copy(p.Metadata.Labels, from.Metadata.Labels)
	for _, claim := range k.objects["StatefulSet/atoll"].Spec.VolumeClaimTemplates {
		p.volumes[claim.Metadata.Name] = filepath.Join(k.claims, claim.Metadata.Name+"-"+name)
	}
	for _, volume := range p.Spec.Volumes {
		p.volumes[volume.Name] = filepath.Join(dir, volume.Name)
		switch {
		case volume.PersistentVolumeClaim != nil:
			p.volumes[volume.Name] = filepath.Join(k.claims, volume.PersistentVolumeClaim.ClaimName)
		case volume.HostPath.Type == "File":
			write(t, p.volumes[volume.Name], k.hostFiles[volume.HostPath.Path])
		case volume.ConfigMap != nil && volume.ConfigMap.Optional && k.objects["ConfigMap/"+volume.ConfigMap.Name].Data == nil:
		case volume.ConfigMap != nil:
			for file, content := range k.get("ConfigMap/" + volume.ConfigMap.Name).Data {
				write(t, filepath.Join(dir, volume.Name, file), content)
			}
		case volume.Secret != nil:
			for file, encoded := range k.get("Secret/" + volume.Secret.SecretName).Data {
				content, err := base64.StdEncoding.DecodeString(encoded)
				check(t, err)
				write(t, filepath.Join(dir, volume.Name, file), string(content))
			}
		}
	}
	for _, folder := range p.volumes {
		if isFile(folder) {
			continue
		}
		check(t, os.MkdirAll(filepath.Join(folder, "lost+found"), 0o700))
		check(t, os.Chown(folder, 0, p.Spec.SecurityContext.FSGroup))
		check(t, os.Chmod(folder, 0o775|os.ModeSetgid))
	}
	for _, c := range p.Spec.InitContainers {
		if err := p.host.Do(p.container(c).Run); err != nil {
			t.Fatalf("%s: %v\n%s", c.Args, err, p.log.String())
		}
	}
	return p
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}

// container returns a container's own command, which writes to the pod's log.
func (p *pod) container(c container) *exec.Cmd {
	cmd := p.command(c, append([]string{entrypoint}, c.Args...))
	cmd.Stdout, cmd.Stderr = &p.log, &p.log
	return cmd
}

// command returns a command in a container. Its mounts end with it.
func (p *pod) command(c container, argv []string) *exec.Cmd {
	t, root := p.k.t, p.k.image
	script := fmt.Sprintf("mount -t proc proc '%s/proc'; mount --bind '%[1]s/%s' '%[1]s%[3]s'\n", root, c.Image, entrypoint)
	for _, m := range c.VolumeMounts {
		if p.volumes[m.Name] == "" {
			t.Fatalf("pod %s has no volume %s", p.Metadata.Name, m.Name)
		}
		create, mode := "mkdir -p", "rw"
		if isFile(filepath.Join(p.volumes[m.Name], m.SubPath)) {
			create = "touch"
		}
		if m.ReadOnly {
			mode = "ro"
		}
		script += fmt.Sprintf("%s '%s'; mount -o bind,%s '%s' '%[2]s'\n", create, root+m.MountPath, mode, filepath.Join(p.volumes[m.Name], m.SubPath))
	}
	cmd := exec.Command("sh", "-ec", script+`exec env -i "$@"`, "sh")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	fields := map[string]string{"metadata.name": p.Metadata.Name, "metadata.labels['topology.kubernetes.io/zone']": "zone-of-" + p.Metadata.Name}
	fields["spec.nodeName"], fields["status.hostIP"] = "host-of-"+p.Metadata.Name, p.host.Address().String()
	var known []string
	for _, variable := range c.Env {
		value := strings.NewReplacer(known...).Replace(variable.Value)
		if variable.ValueFrom != nil {
			value = fields[variable.ValueFrom.FieldRef.FieldPath]
		}
		known = append(known, "$("+variable.Name+")", value)
		cmd.Args = append(cmd.Args, variable.Name+"="+value)
	}
	user := p.Spec.SecurityContext
	cmd.Args = append(cmd.Args, "/usr/sbin/chroot", fmt.Sprintf("--userspec=+%d:+%d", user.RunAsUser, user.RunAsGroup), fmt.Sprint("--groups=+", user.FSGroup), root)
	for _, arg := range argv {
		cmd.Args = append(cmd.Args, strings.NewReplacer(known...).Replace(arg))
	}
	return cmd
}

func (p *pod) output(cmd *exec.Cmd) (out string, err error) {
	err = p.host.Do(func() (err error) { out, err = output(cmd); return err })
	return out, err
}

func (p *pod) main() container { return p.Spec.Containers[0] }

// atoll is 'kubectl exec POD -- /atoll ARGS --data /data'.
func (p *pod) atoll(args ...string) string {
	p.k.t.Helper()
	out, err := p.output(p.command(p.main(), slices.Concat([]string{entrypoint}, args, []string{"--data", "/data"})))
	check(p.k.t, err)
	return strings.TrimSpace(out)
}

func (p *pod) start() {
	t := p.k.t
	p.process = p.container(p.main())
	check(t, p.host.Do(p.process.Start))
	go func() { _ = p.process.Wait(); close(p.ended) }()
	t.Cleanup(func() {
		p.kill()
		if log := p.log.String(); t.Failed() {
			t.Logf("the end of the log of %s at %s:\n%s", p.Metadata.Name, p.host.Address(), log[max(0, len(log)-3000):])
		}
	})
}

// kill ends the pod as the loss of its host does: nothing answers at its address any more.
func (p *pod) kill() {
	p.terminating.Store(true)
	for pair := range p.k.network.Counters() {
		if pair.From == p.host.Name() {
			check(p.k.t, p.k.network.SetLink(pair.From, pair.To, netlab.Link{Cut: true}))
		}
	}
	_ = p.process.Process.Kill() // it may have ended
	<-p.ended
}

// terminate begins to delete the pod. The function that it returns waits for a clean end within the grace period.
func (p *pod) terminate() (wait func()) {
	p.terminating.Store(true)
	hook, hooked := p.command(p.main(), p.main().Lifecycle.PreStop.Exec.Command), make(chan error, 1)
	grace := time.After(time.Duration(p.Spec.TerminationGracePeriodSeconds) * time.Second)
	go func() {
		_, err := p.output(hook)
		hooked <- err
		_ = p.process.Process.Signal(syscall.SIGTERM) // its exit status tells
	}()
	return func() {
		select {
		case <-p.ended:
		case <-grace:
		}
		p.kill()
		if err := <-hooked; err != nil || !p.process.ProcessState.Success() {
			p.k.t.Fatalf("pod %s ended with %s, its hook with %v", p.Metadata.Name, p.process.ProcessState, err)
		}
	}
}

// address returns that of a named port; empty if there is none.
func (p *pod) address(name string) string {
	for _, port := range p.main().Ports {
		if port.Name == name {
			return netip.AddrPortFrom(p.host.Address(), port.ContainerPort).String()
		}
	}
	return ""
}

func (p *pod) passes(probe probe) bool {
	response, err := p.k.kubelet.Get("http://" + p.address(probe.HTTPGet.Port) + probe.HTTPGet.Path)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode < 400
}

func (p *pod) alive() bool {
	return p.passes(p.main().StartupProbe) && p.passes(p.main().LivenessProbe)
}
func (p *pod) ready() bool { return !p.terminating.Load() && p.passes(p.main().ReadinessProbe) }
