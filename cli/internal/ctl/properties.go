package ctl

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/protocol/properties"
)

// propertiesOf reads the file of a flag.
func propertiesOf(flag, file string) (map[string]string, error) {
	parsed, err := properties.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", flag, err)
	}
	if err := errors.Join(parsed.Errors...); err != nil {
		return nil, fmt.Errorf("%s %s: %w", flag, file, err)
	}
	config, overrides := parsed.Values()
	for _, warning := range append(parsed.Warnings, overrides...) {
		fmt.Fprintf(os.Stderr, "Warning: %s %s: %s\n", flag, file, warning)
	}
	return config, nil
}

// clientOptions turns the file of --command-config, or another one of client properties, into options of the client.
func clientOptions(flag, file string) ([]kgo.Opt, error) {
	if file == "" {
		return nil, nil
	}
	config, err := propertiesOf(flag, file)
	if err != nil {
		return nil, err
	}
	opts, err := properties.Kgo(config)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", flag, file, err)
	}
	if unused := properties.Unused(config); len(unused) > 0 {
		fmt.Fprintf(os.Stderr, "Warning: %s %s: ignoring settings that clusterctl does not use: %s\n", flag, file, strings.Join(unused, ", "))
	}
	return opts, nil
}
