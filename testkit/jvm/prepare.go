package jvm

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"strings"
)

// Prepare compiles one program of files in the home called name, with the libraries of the pom.xml beside it.
// pomEdits are pairs of a text in that pom.xml and its replacement.
func Prepare(ctx context.Context, name string, files fs.FS, program string, pomEdits ...string) (Home, error) {
	home, homeErr := At(name)
	pom, pomErr := fs.ReadFile(files, path.Join(path.Dir(program), "pom.xml"))
	source, sourceErr := fs.ReadFile(files, program)
	if err := errors.Join(homeErr, pomErr, sourceErr); err != nil {
		return "", err
	}
	if err := home.Install(ctx, []byte(strings.NewReplacer(pomEdits...).Replace(string(pom)))); err != nil {
		return "", err
	}
	return home, home.Compile(ctx, path.Base(program), source)
}
