package acked_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"lockstep/clusterd/acked"
	"lockstep/testkit/inside"
	"lockstep/testkit/testenv"
)

func TestReadingBackAgreesWithAClusterAndNoticesALie(t *testing.T) {
	site := inside.Start(t, "dc1", 3, nil)
	t.Cleanup(func() { testenv.Must(t, site.ShutDown()) })
	site.CreateTopic(t, "orders", 3)
	seeds := site.Bootstrap()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	p, err := acked.NewProducer(seeds, "orders", 1, 100)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Client.Close()
	empty, err := p.Compare(ctx, seeds)
	if err != nil || empty.Acked+empty.Found != 0 {
		t.Fatalf("an empty topic gives %+v, %v", empty, err)
	}
	// Another run in the same topic is not ours.
	other, err := acked.NewProducer(seeds, "orders", 2, 100)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Client.Close()
	for _, each := range []*acked.Producer{p, other} {
		load, stop := context.WithCancel(ctx)
		ended := make(chan struct{})
		go func() { each.Run(load); close(ended) }()
		for range 3 {
			select {
			case <-each.NextNew():
			case <-ctx.Done():
				t.Fatal("no acknowledgement:", ctx.Err())
			}
		}
		stop()
		<-ended
		if err := each.Drain(ctx); err != nil {
			t.Fatal(err)
		}
	}
	v, err := p.Compare(ctx, seeds)
	if err != nil {
		t.Fatal(err)
	}
	if v.Acked == 0 || v.Found < v.Acked || v.Lost != 0 || v.Duplicated != 0 {
		t.Errorf("the verdict is %+v", v)
	}
	p.PretendAcked(1 << 40)
	lie, err := p.Compare(ctx, seeds)
	if err != nil || lie.Lost != 1 || !slices.Equal(lie.LostSample, []uint64{1 << 40}) || lie.Found != v.Found {
		t.Errorf("with one acknowledgement that never was: %+v, %v", lie, err)
	}
}
