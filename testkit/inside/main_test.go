package inside

import (
	"testing"

	"lockstep/testkit/testenv"
)

// The tests here check the fetcher and the admin client against whole sites. As external tests of those packages, they
// would make Go compile most of the daemon again for each.
func TestMain(m *testing.M) {
	testenv.Parallel(8)
	m.Run()
}
