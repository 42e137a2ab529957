package power

import (
	"testing"

	"lockstep/testkit/testenv"
)

func TestMain(m *testing.M) {
	testenv.Parallel(5)
	m.Run()
}
