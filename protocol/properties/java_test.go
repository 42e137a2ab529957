package properties

import (
	"encoding/base64"
	"errors"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"lockstep/testkit/testenv"
)

// javaCases hold on a machine without Java too; TestAgreesWithJavaUtilProperties checks them against Java.
var javaCases = map[string]map[string]string{
	"a=1\na=2":                {"a": "2"},
	"# comment\ra=1\rb=2\r":   {"a": "1", "b": "2"},
	"a: 4\nb 4\nc\t= 4":       {"a": "4", "b": "4", "c": "4"},
	"a host:1\nb = = c":       {"a": "host:1", "b": "= c"},
	"a=b\\\r\n  c\r\n":        {"a": "bc"},
	"a\\\n b=c":               {"ab": "c"},
	"a=b\\\n\nc=d":            {"a": "b", "c": "d"},
	"a=b\\\n#c":               {"a": "b#c"},
	"# comment\\\na=b":        {"a": "b"},
	`a=b\`:                    {"a": "b"},
	`a\ b\==\ \q\ud83d\ude00`: {"a b=": " q😀"},
	"client.id":               {"client.id": ""},
}

func TestJavaSyntax(t *testing.T) {
	for text, want := range javaCases {
		if got, err := Parse(text); err != nil || !maps.Equal(got, want) {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestAgreesWithJavaUtilProperties(t *testing.T) {
	testenv.Long(t)
	if exec.CommandContext(t.Context(), "java", "--describe-module", "jdk.compiler").Run() != nil {
		testenv.Missing(t, "a JDK")
	}
	files := slices.Sorted(maps.Keys(javaCases))
	pieces := []string{"a.b", "c.d", "e.f=", "g.h: ", "x", "é", "=", ":", " ", "\t", "\f", "\n", "\r", "\r\n", "#", "!", `"`, "${x}",
		`\`, `\\`, "\\\n", "\\\r\n  ", `\n`, `\t`, `\u00e4`, `\=`, `\:`}
	random := rand.New(rand.NewPCG(1, 2))
	for len(files) < 20_000 {
		var text string
		for range 1 + random.IntN(14) {
			text += pieces[random.IntN(len(pieces))]
		}
		// The deliberate differences are never silent: they are a warning or this one error.
		f := Read([]byte(text))
		if err := errors.Join(f.Errors...); err != nil && !errors.Is(err, errNoEntry) {
			t.Fatalf("%q: %v", text, err)
		} else if err == nil && len(f.Warnings) == 0 {
			files = append(files, text)
		}
	}
	for i, want := range loadWithJava(t, files) {
		if want[""] == "" {
			delete(want, "") // Java makes an empty entry of a lone backslash at the end of a file
		}
		got, err := Parse(files[i])
		// Kafka trims every value that Java has loaded.
		if err != nil || !maps.EqualFunc(got, want, func(a, b string) bool { return strings.TrimSpace(a) == strings.TrimSpace(b) }) {
			t.Errorf("%q: got %q, %v; Java has %q", files[i], got, err, want)
		}
	}
}

func loadWithJava(t *testing.T, files []string) (loaded []map[string]string) {
	t.Helper()
	var input strings.Builder
	for _, text := range files {
		input.WriteString(base64.StdEncoding.EncodeToString([]byte(text)) + "\n")
	}
	java := exec.CommandContext(t.Context(), "java", "-Xmx128m", "testdata/Load.java")
	java.Stdin, java.Stderr = strings.NewReader(input.String()), t.Output()
	output, err := java.Output()
	testenv.Must(t, err)
	decode := func(text string) string {
		data, err := base64.StdEncoding.DecodeString(text)
		testenv.Must(t, err)
		return string(data)
	}
	for line := range strings.Lines(string(output)) {
		values := map[string]string{}
		for pair := range strings.FieldsSeq(line) {
			key, value, _ := strings.Cut(pair, ":")
			values[decode(key)] = decode(value)
		}
		loaded = append(loaded, values)
	}
	if len(loaded) != len(files) {
		t.Fatalf("Java loaded %d of %d files", len(loaded), len(files))
	}
	return loaded
}
