package monitoring

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

const metricsDir = "../../../clusterd/metrics/"

func read(t *testing.T, name string) []byte {
	text, err := os.ReadFile(metricsDir + name)
	datacenter.Must(t, err)
	return text
}

func TestAlertRules(t *testing.T) {
	t.Parallel()
	const cases = "testdata/alerts_test.yaml"
	for _, alert := range regexp.MustCompile(`- alert: (\w+)`).FindAllSubmatch(read(t, "alerts.yaml"), -1) {
		if !strings.Contains(string(read(t, cases)), fmt.Sprintf("alertname=%q", alert[1])) {
			t.Errorf("alert %s has no case in %s", alert[1], cases)
		}
	}
	if output, code := datacenter.Command(t, testenv.Tool(t, "promtool"), "test", "rules", metricsDir+cases); code != 0 {
		t.Error(output)
	}
}

func TestEveryDashboardQueryReturnsData(t *testing.T) {
	t.Parallel()
	binary := testenv.Tool(t, "prometheus")
	east, west := startPair(t, 1, "orders")
	address := startPrometheus(t, binary, east, west)
	east.ProduceAt(t, 20, "orders").AwaitMore(t, 1)
	east.commit(t, "billing", "orders")
	east.Consume(t, "orders", 0)

	var dashboard struct {
		Panels []struct {
			Type, Title string
			Targets     []struct{ Expr string }
		}
	}
	datacenter.Must(t, json.Unmarshal(read(t, "dashboard.json"), &dashboard))
	variables := strings.NewReplacer("$cluster_id", ".*", "$__rate_interval", "1m")
	await := func(title, wantValue string, wantLabels ...string) {
		for _, panel := range dashboard.Panels {
			if panel.Title != title {
				continue
			}
			for _, target := range panel.Targets {
				sample := regexp.MustCompile(strings.Join(wantLabels, ",") + `},"value":\[[\d.]+,"` + wantValue + `"\]`)
				datacenter.Eventually(t, fmt.Sprintf("panel %q shows %s", title, wantValue), func() (string, bool) {
					body, err := query(address, variables.Replace(target.Expr))
					return fmt.Sprint(body, err), sample.MatchString(body)
				})
			}
			return
		}
		t.Fatalf("no panel %q", title)
	}
	for _, panel := range dashboard.Panels {
		if panel.Type != "row" && len(panel.Targets) == 0 {
			t.Errorf("panel %q has no query", panel.Title)
		}
		await(panel.Title, `[\d.e-]+`) // NaN is no data
	}
	await("SYNC topics confirmed", "1")
	await("SYNC topics not confirmed", "0")
	await("Site that writes", "1", `\[{"metric":{"cluster_id":"east"`)
	await("Protection", "1", `{"cluster_id":"east"`, `"verdict":"PROTECTED"`)
	await("Automatic failover", "1", `"state":"no witness"`)
	await("Sites down", "0")
	west.Kill()
	await("Protection", "1", `"cluster_id":"west"`, `"verdict":"NO ANSWER"`)
	await("Sites down", "1")
	await("Partitions blocked by a mirror", "[12]")
	await("Protection", "1", `"cause":"(destination-silent|mirror-holds-acks)"`, `"cluster_id":"east"`, `"verdict":"BLOCKED"`)
}

func startPrometheus(t *testing.T, binary string, east, west site) (address string) {
	dir := t.TempDir()
	config := fmt.Appendf(nil, "scrape_configs: [{job_name: clusterd, scrape_interval: 1s, static_configs: [{targets: [%q, %q]}]}]\n", east.HTTP, west.HTTP)
	datacenter.Must(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), config, 0o600))
	address = fmt.Sprintf("127.0.0.1:%d", datacenter.Ports(t, 1))
	server := exec.CommandContext(t.Context(), binary, "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address="+address, "--log.level=warn")
	server.Dir, server.Stderr = dir, t.Output()
	startChild(t, server)
	t.Cleanup(func() { _ = server.Wait() }) // the end of the test's context kills it
	return address
}

func query(address, expr string) (string, error) {
	response, err := http.PostForm("http://"+address+"/api/v1/query", url.Values{"query": {expr}})
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}
