package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// freePorts returns NAME=ADDRESS for each name.
func freePorts(t *testing.T, names ...string) (words string) {
	t.Helper()
	port := proctest.FreePort(t)
	for i, name := range names {
		words += fmt.Sprintf("%s=127.0.0.1:%d ", name, port+i)
	}
	return words
}

func TestDockerfileMakesTheSameImage(t *testing.T) {
	needtest.Programs(t, "env", "bash", "cat", "sed")
	c := (&release{}).imageConfig()
	h := c.Healthcheck
	want := []string{
		"USER " + c.User, fmt.Sprintf("ENTRYPOINT %s\nCMD %s", encode(c.Entrypoint), encode(c.Cmd)),
		fmt.Sprintf("HEALTHCHECK --interval=%s --timeout=%s --start-period=%s CMD %s", h.Interval, h.Timeout, h.StartPeriod, encode(h.Test[1:])),
	}
	for _, folder := range imageFolders {
		want = append(want, "--chown="+c.User+" volume/ /"+folder)
	}
	for key, value := range c.Labels {
		if value != "" && !strings.HasSuffix(key, ".created") {
			want = append(want, fmt.Sprintf("%s=%q", key, value))
		}
	}
	newShell(t).run(`cat $TOP/deploy/Dockerfile`, want...)
	newShell(t).run(`sed 's| deploy/volume/| volume/|' $TOP/deploy/Dockerfile.source`, want...)
}

// deploy/compose-production.yaml runs the release's image: one node, or with -machines three, each a project of its own.
func TestComposeProduction(t *testing.T) {
	t.Parallel()
	needRelease(t, "docker", "docker-compose", "curl", "skopeo")
	needtest.Root(t)
	sh, network, image := newShell(t), fmt.Sprint("atoll-compose-", os.Getpid()), "atoll:"+testVersion
	sh.run(`docker load --input $DIST/*_docker_*.tar; docker network create ` + network)
	t.Cleanup(func() { sh.run(`docker network rm ` + network + `; docker rmi ` + image) })
	sh.run(`cp $TOP/deploy/compose-production.yaml docker-compose.yaml
		echo 'networks: {default: {external: true, name: ` + network + `}}
services: {atoll: {container_name: $ADDRESS, volumes: ["'$(ls $DIST/*_oci.tar)':/image.tar:ro"]}}' > docker-compose.override.yaml
		install -d -o 65532 tls
		docker run --rm --network none -v $PWD/tls:/certs ` + image + ` certs --registry --dir /certs 127.0.0.1`)
	start := func(node, first string) (container string) {
		container = network + "-" + node
		compose := freePorts(t, "REGISTRY_LISTEN", "CLUSTER_LISTEN", "OPERATIONS_LISTEN") +
			fmt.Sprintf("IMAGE=%s NODE=%s JOIN=%s-n1:5100 ADDRESS=%s docker-compose --project-name %[4]s", image, node, network, container)
		t.Cleanup(func() {
			if t.Failed() {
				t.Log(sh.try(`docker logs ` + container + ` 2>&1`))
			}
			sh.run(compose + ` down --volumes`)
		})
		sh.run(first + " " + compose + ` up --detach; docker exec ` + container + ` /atoll node health --wait 2m`)
		return container
	}

	n1 := start("n1", "BOOTSTRAP=true")
	atoll := "docker exec " + n1 + " /atoll "
	sh.refuse(atoll+`node health --operations-listen :5201`, "no node answers at :5201")
	sh.refuse(atoll+`node health --operations-listen :5000`, "not an operations port")
	get := `curl --fail --no-progress-meter --cacert tls/ca.crt https://$(docker port ` + n1 + ` 5000)/v2/`
	sh.refuse(get, "401")
	login := "alice:" + sh.run(atoll+`user add alice --group admins`)
	sh.run(get + ` --user ` + login)

	// The registry takes its own image from the release's file, and serves it as it is there.
	sh.run(atoll + `import /image.tar`)
	sh.run(`install -D tls/ca.crt trusted/ca.crt
		skopeo --insecure-policy copy --all --src-cert-dir trusted --src-creds ` + login + ` docker://$(docker port ` + n1 + ` 5000)/` + image + ` oci:pulled
		tar -xf $DIST/*_oci.tar blobs; diff -r blobs pulled/blobs`)
	sh.await(`[ $(docker inspect --format '{{.State.Health.Status}}' ` + n1 + `) = healthy ]`)
	if *withMachines {
		token := "TOKEN=" + sh.run(atoll+`token create --uses 2 --data /data`)
		start("n2", token)
		start("n3", token)
		sh.await(atoll + `status --check --data /data` + hasThreeVoters)
	}
}
