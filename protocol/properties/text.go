package properties

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxFileBytes leaves room for an inline CA bundle, and stops a wrong path from filling memory.
const maxFileBytes = 16 << 20

// ReadFile reads a properties file, which may be a pipe. Syntax errors are in the File.
func ReadFile(path string) (File, error) {
	f, err := os.Open(path)
	if err != nil {
		return File{}, err
	}
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return File{}, err
	}
	if len(data) > maxFileBytes {
		return File{}, fmt.Errorf("%s is larger than the limit of %d MiB", path, maxFileBytes>>20)
	}
	file := Read(data)
	if len(strings.TrimSpace(decodeBOM(data))) == 0 {
		file.Warnings = append(file.Warnings, "the file is empty; using the defaults")
	}
	return file, nil
}

// quoteHint explains a refused value that was quoted as in a shell. The quotes cannot be dropped when reading, because a
// password may contain them.
func quoteHint(value string) string {
	if len(value) < 2 || value[0] != value[len(value)-1] || value[0] != '"' && value[0] != '\'' {
		return ""
	}
	return " (the value is in quotes, which a properties file keeps as part of it)"
}

// decodeBOM converts text that starts with a byte order mark to UTF-8, and leaves other text unchanged.
func decodeBOM(data []byte) string {
	decoded, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if err != nil {
		return string(data)
	}
	return string(decoded)
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// textLines splits a file into UTF-8 lines. A line that is not valid UTF-8 is read as ISO 8859-1, Java's encoding for
// properties; deciding by line keeps one such comment from changing the values.
func textLines(data []byte) []string {
	lines := strings.Split(lineEnds.Replace(decodeBOM(data)), "\n")
	for i, line := range lines {
		line = strings.TrimPrefix(line, "\ufeff") // concatenated files have several marks
		if !utf8.ValidString(line) {
			runes := make([]rune, len(line))
			for j := range runes {
				runes[j] = rune(line[j])
			}
			line = string(runes)
		}
		lines[i] = line
	}
	return lines
}
