package config

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lockstep/testkit/testenv"
)

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	testenv.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	testenv.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func loadText(t *testing.T, text string, args ...string) (Config, error) {
	t.Helper()
	return load(t, append(args, "--config", writeFile(t, filepath.Join(t.TempDir(), "server.properties"), text))...)
}

// mustLoad returns the configuration and what it logs at startup.
func mustLoad(t *testing.T, text string, args ...string) (Config, string) {
	t.Helper()
	c, err := loadText(t, text, args...)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	var log strings.Builder
	c.LogNotices(slog.New(slog.NewTextHandler(&log, nil)))
	return c, log.String()
}

func wantInOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Errorf("missing %q in:\n%s", part, text)
			return
		}
	}
}

func TestLastValueWinsWithAWarning(t *testing.T) {
	c, log := mustLoad(t, "brokers=1\nbrokers=2\nlog.retention.hours=168\nlog.retention.hours=8760\n")
	if c.Brokers != 2 || c.Set["log.retention.hours"] != "8760" {
		t.Error(c.Brokers, c.Set)
	}
	wantInOrder(t, log, "WARN", "line 2: brokers overrides line 1", "WARN", "line 4: log.retention.hours overrides line 3")
}

func TestEmptyFileGetsAWarning(t *testing.T) {
	_, log := mustLoad(t, "\n")
	wantInOrder(t, log, "WARN", "the file is empty")
}

func TestSpellingsOfServerSettings(t *testing.T) {
	for text, want := range map[string]string{
		"# comment\rnum.partitions=4\r":                    "num.partitions:4",
		"\ufeffnum.partitions=4":                           "num.partitions:4",
		"num.partitions: 4":                                "num.partitions:4",
		"num.partitions 4":                                 "num.partitions:4",
		`num.partitions=4\`:                                "num.partitions:4",
		"set=num.partitions=4\ndebug=TRUE":                 "num.partitions:4",
		"auto.create.topics.enable=TRUE":                   "auto.create.topics.enable:true",
		"log.cleanup.policy=compact , delete,":             "log.cleanup.policy:compact,delete",
		"sasl.enabled.mechanisms=plain, scram-sha-256":     "sasl.enabled.mechanisms:PLAIN,SCRAM-SHA-256",
		"ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1":      "ssl.enabled.protocols:TLSv1.2",
		`super.users=User\:CN\=a`:                          "super.users:User:CN=a",
		`super.users=User:CN=a\\,b`:                        `super.users:User:CN=a\,b`,
		`sasl.jaas.config=M required user_a=\"b\";`:        `sasl.jaas.config:M required user_a="b";`,
		`sasl.jaas.config=M required user_a="b\\"c";`:      `sasl.jaas.config:M required user_a="b\"c";`,
		"listener.name.PLAINTEXT.ssl.client.auth=Required": "listener.name.plaintext.ssl.client.auth:required",
	} {
		if c, _ := mustLoad(t, text); fmt.Sprint(c.Set) != "map["+want+"]" {
			t.Errorf("%q: got %v, want %s", text, c.Set, want)
		}
	}
}

func TestLiteralBackslashesOfOlderFilesKeepTheirMeaning(t *testing.T) {
	for _, line := range []string{
		`ssl.principal.mapping.rules=RULE:^CN=(\w+)\.example$/$1/`,
		`ssl.principal.mapping.rules=RULE:^CN=(.*)\\, (.*)$/$1/`,
		`super.users=User:CN=Example\, Inc`,
		`super.users=User:CN=a\=b`,
		`sasl.jaas.config=M required user_a="b\"c";`,
		`sasl.jaas.config=M required user_a="b\\c";`,
	} {
		name, want, _ := strings.Cut(line, "=")
		c, log := mustLoad(t, line)
		if c.Set[name] != want {
			t.Errorf("%s: got %s", line, c.Set[name])
		}
		wantInOrder(t, log, "line 1", "kept as written")
	}
}

func TestSpellingsOfLists(t *testing.T) {
	const protocols = "listener.security.protocol.map=B : plaintext,\n"
	for text, args := range map[string][]string{
		"data-dir=a\ndata-dir=b\nkafka-listen=127.0.0.1:10\nkafka-listen=B://127.0.0.1:20": nil,
		"data-dir=a, b\nkafka-listen=127.0.0.1:10 , B://127.0.0.1:20,":                     nil,
		"log.dir=c\nlog.dirs=a, b,\nlisteners=127.0.0.1:10,\\\n  B://127.0.0.1:20":         nil,
		"log.dirs=c\nlisteners=127.0.0.1:30":                                               {"--data-dir", "a, b", "--kafka-listen", "127.0.0.1:10, B://127.0.0.1:20"},
		"data-dir=c\nkafka-listen=127.0.0.1:30":                                            {"--set", "log.dirs=a,b", "--set", "listeners=127.0.0.1:10,B://127.0.0.1:20"},
	} {
		c, _ := mustLoad(t, protocols+text, args...)
		if !slices.Equal(c.Dirs(), []string{"a", "b"}) || !slices.Equal(c.KafkaListen, []string{"127.0.0.1:10", "B://127.0.0.1:20"}) {
			t.Errorf("%q: %q %q", text, c.Dirs(), c.KafkaListen)
		}
	}
}

func TestExistingDirectoriesKeepTheirOddNames(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, "a,b/broker-1/log/meta", "")
	writeFile(t, " b/log/meta", "")
	if c, _ := mustLoad(t, "data-dir=a,b"); !slices.Equal(c.DataDir, []string{"a,b"}) {
		t.Errorf("%q", c.DataDir)
	}
	if c, _ := mustLoad(t, "", "--data-dir", "a, b"); !slices.Equal(c.DataDir, []string{"a", " b"}) {
		t.Errorf("%q", c.DataDir)
	}
}

func TestItemsThatMatchNothingAreNamed(t *testing.T) {
	_, log := mustLoad(t, "super.users=User:a; user:b; User: c;\nmirror-secrets=/no/such/dir, env:NO_SUCH_VARIABLE")
	wantInOrder(t, log, "/no/such/dir", "env:NO_SUCH_VARIABLE", "user:b", "User: c", "matches no client")
}

func TestAllErrorsComeAtOnceWithLineNumbers(t *testing.T) {
	var text string
	var want []string
	for i, c := range [][2]string{
		{"num.partition=3", "did you mean num.partitions?"},
		{"[server]", "expected key=value"},
		{"brokers=many", "1 to 100"},
		{"durability=maybe", "fsync"},
		{"log.retention.hours=168 # a week", "a comment needs a line of its own"},
		{`compression.type="zstd"`, "remove the quotes"},
		{"listeners=SSL://127.0.0.1:10,PLAINTEXT://127.0.0.1", "missing port"},
		{"log.dirs=/a;/b", "separated by commas"},
		{"super.users=User:a,User:b", "semicolons"},
		{"delete.topic.enable=false", "ACLs"},
		{"max.connections.per.ip.overrides=a:1", "address:number"},
		{"ssl.keystore.location=/no/such/file", "no such file"},
		{"http-listen=8080", "host:port"},
		{"connections.max.idle.ms=10m", "connections.max.idle.ms"},
		{"ssl.keystore.pasword=hush", "pasword; did you mean ssl.keystore.password?"},
	} {
		text += c[0] + "\n"
		want = append(want, fmt.Sprintf("line %d:", i+1), c[1])
	}
	_, err := loadText(t, text)
	wantInOrder(t, fmt.Sprint(err), append([]string{"15 configuration errors"}, want...)...)
}
