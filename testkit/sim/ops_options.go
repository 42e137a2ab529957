package sim

import (
	"cmp"
	"maps"
	"slices"

	"lockstep/protocol/admin"
)

// OperatorOptions are what a seed decides about its operator and applications.
type OperatorOptions struct {
	Steps      int
	Weights    map[string]float64 // by action
	Topics     int                // at the start
	Partitions int32              // of each topic
	Settings   []string           // of those topics; an empty one keeps the defaults
	Load       int64              // ns between the rounds of an application, on average
	Apps       []string           // that run throughout
	NoAcks     bool               // some records are sent with acks=0
	Local      bool               // the first site also has a topic that is not mirrored
	Indexer    bool               // the mirrors exclude the group that runs at every site
	Consumer   bool               // the billing application is running from the start
	ThirdType  int8               // of the third site's mirror
	Witness    *WitnessOptions    // nil if the sites have none
}

// drawOperatorRun draws many short runs and some long ones.
func drawOperatorRun(seed uint64) Options {
	r := stream(seed, "options/operator")
	o := Options{
		Destinations: pick(r, []int{1, 1, 1, 2}), Scheduler: pick(r, []int{schedulerEven, schedulerEven, schedulerBurst, schedulerBurst, schedulerSlow}),
		SnapshotEvery: pick(r, []int{7, 50, 10_000}), FetchWindow: pick(r, []int64{1, 4, 32}), Rates: map[string]float64{},
		Lease: 2 * sec, NodeLease: 2 * sec, DialTimeout: sec, Skew: 100 * ms, PromiseRelease: chance(r, 0.4),
	}
	for i := range o.Destinations + 1 {
		o.Brokers, o.Drift, o.Offset = append(o.Brokers, pick(r, []int{1, 1, 1, 3})), append(o.Drift, within(r, -200, 200)), append(o.Offset, within(r, -500, 500))
		if i > 0 {
			o.RTT = append(o.RTT, logUniform(r, 500*us, 60*ms))
		}
	}
	if chance(r, 0.08) || seed%witnessShare == 0 && chance(r, 0.15) {
		o.MultiNode = make([]bool, len(o.Brokers))
		for range 1 + r.IntN(4)/3 {
			i := r.IntN(len(o.Brokers))
			o.MultiNode[i], o.Brokers[i] = true, 3
		}
	}
	if chance(r, 0.5) {
		o.Loss, o.Twice, o.Late = logUniformFloat(r, 0.001, 0.2), logUniformFloat(r, 0.001, 0.2), logUniformFloat(r, 0.001, 0.2)
		kinds := []string{"kill", "stop-broker", "poison", "slow-disk", "cut", "hole-to", "hole-from", "pause", "hold-image", "starve", "panic", "seam-delay", "seam-drop", "reset"}
		if o.MultiNode != nil {
			kinds = append(kinds, "partition", "isolate", "etcd-cut", "etcd-down", "etcd-slow", "etcd-errors", "rolling-restart")
		}
		for range 3 {
			o.Rates[pick(r, kinds)] = logUniformFloat(r, 0.5, 4)
		}
	}
	o.Operator = &OperatorOptions{Steps: int(logUniform(r, 6, 61)), Topics: pick(r, []int{1, 2}), Partitions: pick(r, []int32{1, 2, 2, 3, 4}), Indexer: chance(r, 0.5), Weights: map[string]float64{},
		ThirdType: pick(r, []int8{admin.Sync, admin.Sync, admin.Async}), Load: pick(r, []int64{200 * ms, 500 * ms, sec})}
	for range o.Operator.Topics {
		o.Operator.Settings = append(o.Operator.Settings, pick(r, []string{"", "", "", shortRetention, shortRetention, compaction}))
	}
	for _, a := range actions {
		o.Operator.Weights[a.name] = a.weight * pick(r, []float64{0.1, 0.1, 1, 1, 3})
	}
	op := o.Operator
	op.Load = max(op.Load, int64(op.Steps)*20*ms) // the checks read whole logs
	op.Consumer, op.Local, op.NoAcks = chance(r, 0.5), chance(r, 0.25), chance(r, 0.2)
	for _, name := range sortedKeys(applications) {
		if chance(r, 0.7) {
			op.Apps = append(op.Apps, name)
		}
	}
	// In half of the runs nobody does anything unusual, so that protection lasts and the exemptions stay off.
	ordinary := chance(r, 0.5)
	o.drawWitness(seed)
	for name := range op.Weights {
		if ordinary && !slices.Contains(ordinaryActions, name) && (op.Witness != nil || !slices.Contains(movingActions, name)) {
			op.Weights[name] = 0
		} else if ordinary && slices.Contains(movingActions, name) {
			op.Weights[name] = 2 + op.Weights[name]
		}
	}
	return o
}

// riskFactors scale the weights of a risky run. Most failures need a restore and a move, and few an outage of a link.
var riskFactors = map[string]float64{
	"back-up": 6, "restore-site": 8, "restore-nodes": 3, "wipe-site": 5, "switchover": 3, "failover": 2, "force-failover": 2, "release": 2,
	"alter-patterns": 3, "stop": 3, "delete-mirror": 3, "create-topic": 2, "delete-topic": 3, "recreate-topic": 2,
	"links": 0.4, "break-site": 0.2, "suspend-failover": 0.2, "write": 0.3,
}

// takeRisks gives every action a chance, and leaves out some of the parts that take most of a run's time.
func (o *Options) takeRisks(seed uint64) {
	r, op := stream(seed, "options/risks"), o.Operator
	op.Steps = int(within(r, 10, 25))
	for _, a := range slices.Concat(actions, witnessActions) {
		weight := cmp.Or(op.Weights[a.name], a.weight) // an ordinary run has set some to zero
		op.Weights[a.name] = weight * cmp.Or(riskFactors[a.name], 1)
	}
	o.leaveOut(slices.DeleteFunc(slices.Concat([]string{"nodes", "brokers"}, op.Apps), func(string) bool { return chance(r, 0.4) }))
}

// ordinaryActions leave nothing that only an operator can undo, if the pair has a witness.
var ordinaryActions = []string{"write", "create-topic", "grow-topic", "delete-topic", "recreate-topic", "retention", "compaction", "delete-records", "consume", "rewind", "delete-group",
	"grant", "revoke", "password", "permission", "quota", "group-setting", "switchover", "wait", "cut-link", "kill-site", "start-site", "break-site", "repair", "wipe-volume",
	"links", "lose-site", "pause-site", "depose", "clock-jump", "upset-witness"}

// movingActions are ordinary without a witness.
var movingActions = []string{"switchover", "failover", "failback", "failback-cut-short", "confirm-settings", "release", "follow-advice"}

func (op *OperatorOptions) transacts() bool {
	return slices.ContainsFunc(op.Apps, func(name string) bool { return name == copierID || name == sinkID || name == quitterID })
}

// parts are what shrinking can leave out of an operator run, beside faults, steps and applications.
var parts = []string{"third-site", "nodes", "brokers", "unreliable-bus", "partitions", "second-topic", "local-topic", "billing"}

func (o *Options) leaveOut(names []string) {
	op := o.Operator
	for _, name := range names {
		switch name {
		case "third-site":
			o.Destinations, o.Brokers, o.RTT = 1, o.Brokers[:2], o.RTT[:1]
		case "nodes", "brokers":
			o.MultiNode = nil
			if name == "brokers" {
				o.Brokers = slices.Repeat([]int{1}, len(o.Brokers))
			}
		case "unreliable-bus":
			o.Loss, o.Twice, o.Late = 0, 0, 0
		case "partitions":
			op.Partitions = 1
		case "second-topic":
			op.Topics, op.Settings = 1, op.Settings[:1]
		case "local-topic":
			op.Local = false
		case "billing":
			op.Consumer = false
		}
	}
	op.Apps = slices.DeleteFunc(op.Apps, func(name string) bool { return slices.Contains(names, name) })
	if o.MultiNode == nil || !slices.Contains(o.MultiNode[:len(o.Brokers)], true) {
		o.MultiNode = nil
		maps.DeleteFunc(o.Rates, func(kind string, _ float64) bool { return slices.Contains(nodeKinds, kind) })
	}
}
