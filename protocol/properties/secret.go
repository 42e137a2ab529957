package properties

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// reference is Kafka's form of one, ${provider:path:key} or ${provider:key}.
var reference = regexp.MustCompile(`\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`)

// maxSecretFile is the most that is read of a file that a property names, in bytes.
const maxSecretFile = 1 << 20

// Secret tells whether the value of a setting is never to be shown: those that Kafka has as passwords, and what sounds so.
func Secret(name string) bool {
	name = strings.ToLower(name)
	return strings.HasSuffix(name, "sasl.jaas.config") || strings.HasSuffix(name, "ssl.keystore.key") ||
		strings.Contains(name, "password") || strings.Contains(name, "secret")
}

// named tells whether the whole of a value is one reference.
func named(value string) bool {
	at := reference.FindStringIndex(value)
	return at != nil && at[0] == 0 && at[1] == len(value)
}

// Resolve replaces the references in a value. Errors name the reference, never what it stands for.
func (p *Places) Resolve(value string) (string, error) {
	var errs []error
	out := reference.ReplaceAllStringFunc(value, func(ref string) string {
		m := reference.FindStringSubmatch(ref)
		found, err := p.lookUp(m[1], m[2], m[3])
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", ref, err))
		}
		return found
	})
	return out, errors.Join(errs...)
}

func (p *Places) lookUp(provider, path, key string) (string, error) {
	switch {
	case provider == "env" && path == "":
		if err := p.allows("env:" + key); err != nil {
			return "", err
		}
		value, set := os.LookupEnv(key)
		if !set {
			return "", errors.New("the environment variable is not set in the process that connects")
		}
		return value, nil
	case provider == "file" && path != "":
		text, err := p.read(path)
		if err != nil {
			return "", err
		}
		kv, err := Parse(string(text))
		if err != nil {
			return "", err
		}
		value, set := kv[key]
		if !set {
			return "", errors.New("the file has no such key: add a key=value line")
		}
		return value, nil
	case provider == "directory" && path != "" && filepath.Base(key) == key:
		text, err := p.read(filepath.Join(path, key))
		return strings.TrimSuffix(strings.TrimSuffix(decodeBOM(text), "\n"), "\r"), err
	default:
		return "", errors.New("unsupported config provider reference; use ${file:PATH:KEY}, ${directory:PATH:FILE} or ${env:NAME}")
	}
}

func readSmall(path string) ([]byte, error) { return readSmallWith(path, os.Open) }

func readSmallWith(path string, open func(string) (*os.File, error)) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxSecretFile {
		return nil, fmt.Errorf("%s is not a regular file of at most %d bytes", path, maxSecretFile)
	}
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxSecretFile))
}
