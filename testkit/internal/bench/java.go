package bench

import (
	_ "embed"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"lockstep/clusterd/process"
	dc "lockstep/testkit/datacenter"
)

//go:embed SteadyProducer.java
var steadyProducer []byte

// java measures acks across the delay with Kafka's own producer, whose defaults are a 5 ms linger and 16 KiB batches.
func (r run) java() {
	const rate, warmUpSamples = 1000, 2
	home := r.installKafka()
	r.check("compile the Java producer", home.Compile(r.job.Context(), "SteadyProducer.java", steadyProducer))
	// This client cannot be told to dial past the proxy that the source advertises, so it gets a listener of its own.
	direct := fmt.Sprint("127.0.0.1:", dc.Ports(r.job, 3))
	p := r.startPair(r.RTT, "--kafka-listen", "DIRECT://"+direct, "--advertise", direct, "--set", "listener.security.protocol.map=DIRECT:PLAINTEXT")
	r.createSyncTopic(p, "orders")
	perSample := max(1, int(r.Sample.Seconds()*rate))
	line := home.Args("SteadyProducer", direct, "orders",
		fmt.Sprint(recordBytes), fmt.Sprint(rate), fmt.Sprint((warmUpSamples+r.Rounds)*perSample))
	var problems strings.Builder
	producer := exec.CommandContext(r.job.Context(), line[0], line[1:]...)
	producer.Stderr, producer.SysProcAttr = &problems, process.ChildAttributes()
	output, err := producer.Output()
	if err != nil {
		r.job.Fatalf("the Java producer: %v\n%s", err, &problems)
	}
	var latencies samples
	for field := range strings.FieldsSeq(string(output)) {
		ms, err := strconv.ParseFloat(field, 64)
		r.check("read the Java producer's latencies", err)
		latencies = append(latencies, ms)
	}
	var acks ackSamples
	for sample := range slices.Chunk(latencies[warmUpSamples*perSample:], perSample) {
		acks.add(sample)
	}
	p50, p99 := acks.rows("wan", fmt.Sprintf("RTT %s, %d records/s: Java ", r.RTT, rate), r.RTT)
	r.add(p50)
	r.add(p99.atMost(1.8))
}
