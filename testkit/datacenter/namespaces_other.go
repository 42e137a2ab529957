//go:build !linux

package datacenter

import (
	"errors"
	"os"
)

var errNoNamespaces = errors.New("only Linux has network namespaces")

func newNamespace() (namespace, device *os.File, err error) { return nil, nil, errNoNamespaces }

func within(*os.File, func() error) error { return errNoNamespaces }
