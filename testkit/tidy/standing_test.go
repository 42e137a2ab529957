package tidy

import (
	"go/types"
	"path/filepath"
	"slices"
	"testing"

	"lockstep/testkit/testenv"
)

// Whether a copy is protected has one derivation, standing.Of. A second one would need these fields, so only the files
// that produce, carry or print them may name them.
func TestOnlyStandingJudgesACopy(t *testing.T) {
	carriers := []string{
		"actors/core/mirror/describe.go", "actors/core/mirror/standing.go", "protocol/standing/copy.go",
		"clusterd/internal/controlapi/99_describe_cluster_mirrors.go", "cli/internal/ctl/describe.go",
	}
	m := typedProduct(t)
	var guarded []types.Object
	for path, name := range map[string]string{
		"lockstep/actors/core/mirror": "TopicDescription", "lockstep/protocol/messages": "DescribeClusterMirrorsResponseTopic", "lockstep/protocol/standing": "Copy",
	} {
		for _, field := range []string{"Unconfirmed", "Partial"} {
			found, _, _ := types.LookupFieldOrMethod(m.packages[path].Scope().Lookup(name).Type(), false, nil, field)
			if found == nil {
				t.Fatalf("%s.%s has no field %s", path, name, field)
			}
			guarded = append(guarded, found)
		}
	}
	for name, object := range m.info.Uses {
		if !slices.Contains(guarded, object) {
			continue
		}
		at := m.files.Position(name.Pos())
		file, err := filepath.Rel(m.root, at.Filename)
		testenv.Must(t, err)
		if !slices.Contains(carriers, filepath.ToSlash(file)) && filepath.Base(filepath.Dir(file)) != "messages" {
			t.Errorf("%s reads %s: ask standing.Of instead", at, name.Name)
		}
	}
}
