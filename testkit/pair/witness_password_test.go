package pair

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
)

func TestWitnessPasswordIsReadAgain(t *testing.T) {
	t.Parallel()
	witness, file := site.StartEtcd(t, 1), filepath.Join(t.TempDir(), "password")
	noError(t, os.WriteFile(file, []byte("old"), 0o600))
	for _, command := range []string{"user add root:new", "auth enable"} {
		_, err := witness.Ctl(strings.Fields(command)...)
		noError(t, err)
	}
	d := start(t, process.Spec{Cluster: "east", Brokers: 1,
		Args: append(pairFlags(witness.Endpoints()), "--witness-etcd-user", "root", "--witness-etcd-password-file", file)})
	wantText(t, d.runDoctor(t), "FAIL witness", "--witness-etcd-password-file")
	noError(t, os.WriteFile(file, []byte("new"), 0o600))
	eventually(t, "the site logs in", func() (string, bool) {
		out := strings.Join(strings.Fields(d.runDoctor(t)), " ")
		return out, strings.Contains(out, "OK witness")
	})
}
