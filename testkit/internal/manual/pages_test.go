package main

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"lockstep/clusterd/process"
	"lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

//go:embed testdata/prelude.sh
var prelude string

var (
	directive       = regexp.MustCompile(`^<!-- test: (.*) -->$`)
	quickPages      = regexp.MustCompile(`/(quick-start|audit|failover|failback|switchover)\.md$`)
	loopbackAddress = regexp.MustCompile(`\b(127\.0\.0\.1|localhost):(\d+)`)
)

// TestPages runs the sh blocks of each page against real processes. docs/internals/contributing.md describes the directives.
func TestPages(t *testing.T) {
	runbooks, err := filepath.Glob("docs/runbooks/*.md")
	testenv.Must(t, err)
	for _, page := range append([]string{"README.md", "docs/quick-start.md", "docs/audit.md", "docs/multi-node.md", "docs/automatic-failover.md"}, runbooks...) {
		t.Run(strings.TrimSuffix(filepath.Base(page), ".md"), func(t *testing.T) {
			t.Parallel()
			if !quickPages.MatchString(page) {
				testenv.Long(t)
			}
			output, err := runScript(t, pageScript(t, page, read(t, page)))
			t.Log(output)
			testenv.Must(t, err)
		})
	}
}

func TestFailingStepFailsThePage(t *testing.T) {
	for _, page := range []string{
		"```sh\nfalse | cat\ntrue\n```\n",
		"1. In a list:\n\n   ```sh\n   false\n   ```\n",
		"```sh\necho ASYNC\n```\n<!-- test: expect '^SYNC' -->\n",
		"<!-- test: skip only the next block -->\n```sh\ntrue\n```\n```sh\nfalse\n```\n",
	} {
		if output, err := runScript(t, pageScript(t, "page.md", page)); err == nil || !strings.Contains(output, "== page.md:") {
			t.Errorf("%q should run and fail, got %v:\n%s", page, err, output)
		}
	}
}

// pageScript turns the sh blocks and test directives of a page into one bash script.
func pageScript(t *testing.T, page, text string) string {
	t.Helper()
	var script, indent string
	if strings.Contains(text, "<!-- test: multi-node -->") {
		script = startEtcd(t) + "set_up_nodes\n"
	} else if strings.HasPrefix(page, "docs/runbooks/") || page == "docs/audit.md" {
		script = "set_up_sites\n"
		if !strings.Contains(text, "<!-- test: no-mirror -->") {
			script += "set_up_mirror\n"
		}
	}
	var inBlock, skipNext bool
	for i, line := range strings.Split(text, "\n") {
		trimmed := strings.TrimSpace(line)
		step := directive.FindStringSubmatch(trimmed)
		switch {
		case inBlock && trimmed == "```":
			script += "end_block\n"
			inBlock = false
		case inBlock:
			script += strings.TrimPrefix(line, indent) + "\n"
		case trimmed == "```sh" && skipNext:
			skipNext = false
		case trimmed == "```sh":
			script += fmt.Sprintf("begin_block %s %d\n", page, i+1)
			indent, inBlock = line[:strings.Index(line, "`")], true
		case step == nil && strings.Contains(line, "<!-- test"), trimmed == "```bash", trimmed == "```shell":
			t.Fatalf("%s:%d would not be run: use an sh block, or a directive on a line of its own", page, i+1)
		case step == nil, step[1] == "no-mirror", step[1] == "multi-node":
		case step[1] == "etcd":
			script += startEtcd(t)
		case strings.HasPrefix(step[1], "skip "):
			skipNext = true
		default:
			script += fmt.Sprintf("echo '-- %s:%d'\n%s\n", page, i+1, step[1])
		}
	}
	if !strings.Contains(script, "end_block") {
		t.Fatalf("%s has no sh block to run", page)
	}
	return script
}

// startEtcd returns the line that sets $etcd. The port is already free, and the quotes make withFreePorts skip it.
func startEtcd(t *testing.T) string {
	t.Helper()
	return "etcd=" + strings.Replace(datacenter.StartEtcd(t, 1).Endpoints()[0], "127.0.0.1:", "'127.0.0.1':", 1) + "\n"
}

// withFreePorts replaces the ports of the sites east, west and north. It refuses any other port, which could belong
// to a real service.
func withFreePorts(t *testing.T, script string) string {
	t.Helper()
	documented := strings.Fields("9092 9093 9094 4222 8080  29092 29093 29094 24222 28080  39092 39093 39094 34222 38080" +
		"  9095 4223 4224 4225 8081 8082 8083 9192 9193 9194 9195  24223 24224 28081 28082  9292 9293 9294 29292 29293 29294")
	first, err := process.FreePorts(len(documented))
	testenv.Must(t, err)
	free := map[string]string{}
	for i, port := range documented {
		free[port] = strconv.Itoa(first + i)
	}
	return loopbackAddress.ReplaceAllStringFunc(script, func(address string) string {
		host, port, _ := strings.Cut(address, ":")
		if free[port] == "" {
			t.Fatalf("%s does not belong to an example site: use one of the ports %v", address, documented)
		}
		return host + ":" + free[port]
	})
}

// runScript runs bash, under the wrapper command if there is one.
func runScript(t *testing.T, script string, wrapper ...string) (string, error) {
	t.Helper()
	testenv.Tool(t, "bash")
	programs, dir := products(t), t.TempDir()
	root, err := os.Getwd()
	testenv.Must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	command := append(wrapper, "bash", "-c", withFreePorts(t, prelude+script))
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = dir
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "LOCKSTEP_") && !strings.HasPrefix(variable, "KAFKA_") {
			cmd.Env = append(cmd.Env, variable)
		}
	}
	cmd.Env = append(cmd.Env, "CHECKOUT="+root, "PATH="+filepath.Dir(programs.Clusterd)+":"+os.Getenv("PATH"))
	// The prelude kills this process group when the pipe closes, which happens even if the test binary is killed.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	_, err = cmd.StdinPipe()
	testenv.Must(t, err)
	transcript, err := os.Create(filepath.Join(dir, "transcript"))
	testenv.Must(t, err)
	cmd.Stdout, cmd.Stderr = transcript, transcript
	err = cmd.Run()
	testenv.Must(t, transcript.Close())
	return read(t, transcript.Name()), err
}
