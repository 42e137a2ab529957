package doctor_test

import (
	"fmt"
	"slices"
	"testing"

	"lockstep/actors/bus"
	"lockstep/actors/fetcher"
	"lockstep/clusterd/internal/doctor"
	"lockstep/testkit/inside"
	"lockstep/testkit/testenv"
)

func TestRightsAreCheckedOnMoreTopicsThanOneRequestMayName(t *testing.T) {
	source := inside.Start(t, "east", 1, nil)
	config, err := fetcher.ParseConfig(map[string]string{"bootstrap.servers": source.Bootstrap()[0]}, nil)
	testenv.Must(t, err)
	config.SourceCluster = "east"
	m := doctor.Mirror{Cluster: "west", Name: "dr", Config: config, Bus: new(bus.Bus)}
	for i := range 5000 {
		m.Topics = append(m.Topics, fmt.Sprintf("%0249d", i))
	}
	findings := m.Check(t.Context(), false)
	if !slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Check == "acls" && f.Status == doctor.OK }) {
		t.Errorf("the rights were not checked: %+v", findings)
	}
}
