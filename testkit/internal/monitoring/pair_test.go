// Package monitoring tests the console, clusterctl status, the dashboard and the alerts against real processes.
package monitoring

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/testkit/binaries"
	"lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

func TestMain(m *testing.M) {
	testenv.Parallel(4)
	testenv.Sample(TestVerdictsThroughFailoverAndFailback)
	code := m.Run()
	binaries.Remove()
	os.Exit(code)
}

// startChild starts a program that cannot outlive the test. Linux kills it when the starting thread ends, so the test
// keeps that thread: otherwise the supervisor of some clusterd could take it over and end it early.
func startChild(t *testing.T, cmd *exec.Cmd) {
	runtime.LockOSThread()
	cmd.SysProcAttr = process.ChildAttributes()
	datacenter.Must(t, cmd.Start())
}

type site struct{ *datacenter.Datacenter }

// startPair returns once west mirrors the topics of east synchronously, as mirror dr.
func startPair(t *testing.T, brokers int, topics ...string) (east, west site) {
	t.Helper()
	args := []string{"--set", "lockstep.claim.lease.ms=4000"}
	east = site{datacenter.Start(t, process.Spec{Cluster: "east", Brokers: brokers, Args: args})}
	west = site{datacenter.Start(t, process.Spec{Cluster: "west", Brokers: brokers, Args: args})}
	west.CreateMirror(t, "dr", east.Datacenter)
	for _, topic := range topics {
		east.CreateTopic(t, topic, 2)
		west.StartSync(t, "dr", topic)
	}
	for _, topic := range topics {
		west.AwaitSync(t, "dr", topic)
	}
	return east, west
}

func (s site) commit(t *testing.T, group, topic string) {
	t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, s.MustProduce(t, topic, 0, "record"), -1)
	datacenter.Must(t, kadm.NewClient(s.Admin.Kafka).CommitAllOffsets(t.Context(), group, offsets))
}

func (s site) mirrors(t *testing.T, args string) {
	t.Helper()
	paste(t, "clusterctl mirrors --bootstrap-server "+s.Bootstrap()[0]+" "+args)
}

// paste runs a command as an operator would.
func paste(t *testing.T, command string) {
	t.Helper()
	shell := exec.CommandContext(t.Context(), "sh", "-ec", command)
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(datacenter.Products(t).Clusterctl))
	if output, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, output)
	}
}

// await waits for a status, taken after the call, that has the verdict and the problems.
func (s site) await(t *testing.T, verdict admin.Protection, codes ...string) (status admin.Status) {
	t.Helper()
	began := time.Now().UnixMilli()
	datacenter.Eventually(t, s.Cluster+" is "+string(verdict)+" "+strings.Join(codes, " "), func() (string, bool) {
		_, body := s.Get(t, "/v1/status")
		status = admin.Status{}
		datacenter.Must(t, json.Unmarshal([]byte(body), &status))
		missing := slices.ContainsFunc(codes, func(code string) bool { return problem(status, code).Code == "" })
		return body, status.TimeMs >= began && status.Verdict == verdict && !missing
	})
	return status
}

func problem(status admin.Status, code string) admin.Problem {
	for _, p := range status.Problems {
		if p.Code == code {
			return p
		}
	}
	return admin.Problem{}
}

// fix waits for a problem and pastes its last command.
func (s site) fix(t *testing.T, verdict admin.Protection, code string) {
	t.Helper()
	remedies := problem(s.await(t, verdict, code), code).Remedies
	paste(t, remedies[len(remedies)-1].Command)
}

func bothProtected(t *testing.T, east, west site) {
	t.Helper()
	east.await(t, admin.ProtectionFull)
	west.await(t, admin.ProtectionFull)
}
