package main

import (
	"path/filepath"
	"regexp"
)

// addChart adds deploy/helm as 'helm package' would, for the release's image.
func (r *release) addChart() error {
	source, err := readTree(filepath.Join(r.top, "deploy", "helm"), ".")
	if err != nil {
		return err
	}
	for key, value := range map[string]string{"version": r.version, "appVersion": r.tag()} {
		line := regexp.MustCompile(`(?m)^` + key + `:.*$`)
		source["Chart.yaml"] = line.ReplaceAllLiteral(source["Chart.yaml"], []byte(key+": "+value))
	}
	files := tree{}
	for name, content := range source {
		files["atoll/"+name] = content
	}
	r.made["atoll-"+r.version+".tgz"] = r.compress(r.tar(files))
	return nil
}
