package pattern

import "testing"

func TestSelectorPrecedence(t *testing.T) {
	selector := Selection{
		Rules: []Rule{
			{"orders.*", Sync}, {".*", Async}, {"orders-eu.*", Skip}, {"orders-eu-1", Async}, {"__audit", Sync},
		},
		Exclude: []string{".*-test"},
	}.Compile()
	for name, want := range map[string]Action{
		"orders": Sync, "my-orders": Async, "orders-eu-2": Skip, "orders-eu-1": Async, "orders-test": Skip,
		"__consumer_offsets": Skip, "__audit": Sync,
	} {
		if got := selector.Select(name); got != want {
			t.Errorf("Select(%q) = %d, want %d", name, got, want)
		}
	}
}
