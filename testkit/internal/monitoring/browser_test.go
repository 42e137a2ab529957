package monitoring

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

var screenshots = flag.String("screenshots", "", "directory for screenshots of the console")

// browser drives one tab over Chromium's DevTools pipe, which carries JSON messages that end in a zero byte.
type browser struct {
	t                   *testing.T
	requests, responses *os.File
	reader              *bufio.Reader
	session             string
	lastID              int
}

// result has the fields that the tests read from any DevTools response.
type result struct {
	TargetID, SessionID string
	Data                []byte
	Result              struct{ Value string }
	ExceptionDetails    json.RawMessage
}

func startBrowser(t *testing.T) *browser {
	datacenter.Products(t) // skips under -short
	chromium := exec.Command(testenv.Tool(t, "chromium"), "--headless", "--remote-debugging-pipe", "--disable-gpu", "--disable-quic", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars",
		"--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir="+t.TempDir(), "about:blank")
	if os.Geteuid() == 0 {
		chromium.Args = append(chromium.Args, "--no-sandbox") // Chromium refuses to run as root otherwise
	}
	childIn, requests, err := os.Pipe()
	datacenter.Must(t, err)
	responses, childOut, err := os.Pipe()
	datacenter.Must(t, err)
	var log strings.Builder
	chromium.ExtraFiles = []*os.File{childIn, childOut}
	chromium.Stderr, chromium.WaitDelay = &log, 10*time.Second
	startChild(t, chromium)
	t.Cleanup(func() {
		_ = syscall.Kill(-chromium.Process.Pid, syscall.SIGKILL)
		_, _, _ = chromium.Wait(), requests.Close(), responses.Close()
		if t.Failed() {
			t.Logf("Chromium's log: %.2000s", &log)
		}
	})
	datacenter.Must(t, childIn.Close())
	datacenter.Must(t, childOut.Close())
	b := &browser{t: t, requests: requests, responses: responses, reader: bufio.NewReader(responses)}
	tab := b.call("Target.createTarget", `{"url": "about:blank"}`).TargetID
	b.session = b.call("Target.attachToTarget", fmt.Sprintf(`{"targetId": %q, "flatten": true}`, tab)).SessionID
	b.call("Runtime.enable", "{}")
	b.call("Log.enable", "{}")
	b.emulate(1200, "light")
	return b
}

// call also fails the test if the page has thrown an exception or violated its content security policy.
func (b *browser) call(method, params string) result {
	b.t.Helper()
	r, err := b.try(method, params)
	datacenter.Must(b.t, err)
	return r
}

func (b *browser) try(method, params string) (result, error) {
	b.t.Helper()
	b.lastID++
	_, err := fmt.Fprintf(b.requests, `{"id": %d, "sessionId": %q, "method": %q, "params": %s}`+"\x00", b.lastID, b.session, method, params)
	datacenter.Must(b.t, err)
	datacenter.Must(b.t, b.responses.SetReadDeadline(time.Now().Add(datacenter.Patience)))
	for {
		raw, err := b.reader.ReadBytes(0)
		datacenter.Must(b.t, err)
		var message struct {
			ID     int
			Method string
			Params struct{ Entry struct{ Source string } }
			Result result
			Error  json.RawMessage
		}
		datacenter.Must(b.t, json.Unmarshal(raw[:len(raw)-1], &message))
		switch {
		case message.Method == "Runtime.exceptionThrown" || message.Params.Entry.Source == "security":
			b.t.Fatalf("the page failed: %s", raw)
		case message.ID != b.lastID:
		case message.Error != nil || message.Result.ExceptionDetails != nil:
			return result{}, fmt.Errorf("%s %s: %s", method, params, raw)
		default:
			return message.Result, nil
		}
	}
}

func expression(script string) string { return fmt.Sprintf(`{"expression": %q}`, "String("+script+")") }

func (b *browser) eval(script string) string {
	b.t.Helper()
	return b.call("Runtime.evaluate", expression(script)).Result.Value
}

func (b *browser) open(s site, fragment string) {
	b.call("Page.navigate", fmt.Sprintf(`{"url": "http://%s/#/%s"}`, s.HTTP, fragment))
}

// await waits until the visible text of an element has all the parts, and returns it.
func (b *browser) await(selector string, parts ...string) (text string) {
	b.t.Helper()
	datacenter.Eventually(b.t, fmt.Sprintf("%s shows %q", selector, parts), func() (string, bool) {
		r, err := b.try("Runtime.evaluate", expression(fmt.Sprintf("document.querySelector(%q).innerText", selector)))
		if err != nil { // the page is still loading
			return err.Error(), false
		}
		text = r.Result.Value
		return text, !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
	})
	return text
}

// awaitAny returns the text of the first matching element that contains part.
func (b *browser) awaitAny(selector, part string) (text string) {
	b.t.Helper()
	datacenter.Eventually(b.t, fmt.Sprintf("some %s shows %q", selector, part), func() (string, bool) {
		text = b.eval(fmt.Sprintf("[...document.querySelectorAll(%q)].map(e => e.innerText).find(s => s.includes(%q)) ?? ''", selector, part))
		return text, text != ""
	})
	return text
}

func (b *browser) emulate(width int, scheme string) {
	b.call("Emulation.setDeviceMetricsOverride", fmt.Sprintf(`{"width": %d, "height": 600, "deviceScaleFactor": 1, "mobile": false}`, width))
	b.call("Emulation.setEmulatedMedia", fmt.Sprintf(`{"features": [{"name": "prefers-color-scheme", "value": %q}]}`, scheme))
}

// inspect checks that the page fits a phone and a desktop, and saves screenshots if asked to.
func (b *browser) inspect(name string) {
	b.t.Helper()
	for _, screen := range []struct {
		width  int
		scheme string
	}{{360, "dark"}, {1200, "light"}} {
		b.emulate(screen.width, screen.scheme)
		if b.eval("document.documentElement.scrollWidth > innerWidth") != "false" {
			b.t.Errorf("page %s is wider than %d pixels", name, screen.width)
		}
		if *screenshots != "" {
			image := b.call("Page.captureScreenshot", `{"captureBeyondViewport": true}`).Data
			datacenter.Must(b.t, os.WriteFile(filepath.Join(*screenshots, name+"-"+screen.scheme+".png"), image, 0o644))
		}
	}
}
