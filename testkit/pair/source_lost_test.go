package pair

import "testing"

// The promise itself, as clusterd demo shows it at length.
func TestNothingIsLostWhenTheSourceDiesUnderLoad(t *testing.T) {
	t.Parallel()
	source, destination, load := loadedPair(t)
	load.awaitMore(t, 2000)

	source.Kill()
	if warning := destination.stopTopic(t, "dr", "orders"); warning != "" {
		t.Logf("the stop warns: %s", warning) // within the lease the source may still look alive
	}
	next := load.NextNew()
	if err := load.MoveTo(destination.Bootstrap()); err != nil {
		t.Fatal(err)
	}
	destination.awaitStopped(t, "dr", "orders")
	await(t, "the same client writes to the destination", next)
	load.awaitMore(t, 500)
	load.drain(t)
	load.compare(t, destination)
}
