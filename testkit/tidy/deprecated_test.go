package tidy

import (
	"errors"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lockstep/testkit/binaries"
	"lockstep/testkit/testenv"
)

// module type-checks this module's packages from source. It leaves other imports unresolved, which takes no build.
type module struct {
	t        *testing.T
	root     string
	files    *token.FileSet
	packages map[string]*types.Package
	info     types.Info
	// deprecated has the positions of the names that are marked so.
	deprecated map[token.Pos]bool
}

func (m *module) Import(path string) (*types.Package, error) {
	if !within(path, "lockstep") {
		return nil, errors.New("not of this module")
	}
	if m.packages[path] != nil {
		return m.packages[path], nil
	}
	dir, err := build.ImportDir(filepath.Join(m.root, strings.TrimPrefix(path, "lockstep")), 0)
	testenv.Must(m.t, err)
	var files []*ast.File
	for _, name := range dir.GoFiles {
		file, err := parser.ParseFile(m.files, filepath.Join(dir.Dir, name), nil, parser.ParseComments|parser.SkipObjectResolution)
		testenv.Must(m.t, err)
		files = append(files, file)
		// Forwarders may call each other, so their bodies are left out.
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && strings.Contains("\n"+f.Doc.Text(), "\nDeprecated: ") {
				m.deprecated[f.Name.Pos()], f.Body = true, nil
			}
		}
	}
	config := types.Config{Importer: m, Error: func(error) {}}
	m.packages[path], _ = config.Check(path, m.files, files, &m.info) // unresolved imports are errors
	return m.packages[path], nil
}

// typedProduct type-checks every package outside testkit.
func typedProduct(t *testing.T) *module {
	t.Helper()
	root, err := binaries.Root()
	testenv.Must(t, err)
	m := &module{t: t, root: root, files: token.NewFileSet(), packages: map[string]*types.Package{},
		info: types.Info{Uses: map[*ast.Ident]types.Object{}}, deprecated: map[token.Pos]bool{}}
	for _, p := range list(t) {
		if within(p.ImportPath, "lockstep/testkit") {
			continue
		}
		if slices.Contains(p.Imports, "net/http/httptest") {
			t.Errorf("%s imports net/http/httptest, which is for tests", p.ImportPath)
		}
		_, _ = m.Import(p.ImportPath) // fails only outside the module
	}
	return m
}

// staticcheck cannot hold this: it takes an import path without a dot for the standard library, and skips it.
func TestProductCallsNoDeprecatedFunction(t *testing.T) {
	m := typedProduct(t)
	if len(m.deprecated) == 0 {
		t.Fatal("found no deprecated function")
	}
	for name, object := range m.info.Uses {
		if m.deprecated[object.Pos()] {
			t.Errorf("%s: %s is deprecated; its comment names the replacement", m.files.Position(name.Pos()), name.Name)
		}
	}
}
