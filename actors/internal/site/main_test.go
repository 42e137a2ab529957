package site_test

import (
	"testing"

	"lockstep/testkit/testenv"
)

func TestMain(m *testing.M) {
	testenv.Parallel(8)
	m.Run()
}
