package clients

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"lockstep/testkit/datacenter"
	"lockstep/testkit/jvm"
)

// FollowOptions are those of `testkit clients --follow`.
type FollowOptions struct {
	Follow      bool          `group:"Failover" help:"Move running clients between two sites with a service listener, and time them."`
	Witness     bool          `group:"Failover" help:"Let a witness decide, in place of --failover and --failback."`
	Defaults    bool          `group:"Failover" help:"Leave the clients' timeouts at their defaults."`
	SharedNames bool          `group:"Failover" help:"Advertise one host name that resolves to both sites. Needs Linux with user namespaces."`
	Patience    time.Duration `group:"Failover" default:"3m" help:"Time that a client gets for each move."`
}

// journey moves all followers side by side between one pair of sites.
type journey struct {
	*sitePair
	followers []*runningFollower
	moves     []string
}

func (c *Command) follow() error {
	list := slices.DeleteFunc(followers(c.SharedNames), func(f follower) bool {
		if len(c.Only) == 0 {
			return f.needsSharedNames && !c.SharedNames
		}
		return !slices.ContainsFunc(c.Only, func(o string) bool { return strings.Contains(f.name, o) })
	})
	if len(list) == 0 {
		return fmt.Errorf("--only %q matches no client: use Java, librdkafka, franz-go, Sarama, kafka-python or aiokafka", c.Only)
	}
	return datacenter.Do("follow", func(job *datacenter.Job) {
		commands := make([][]string, len(list))
		var topics []string
		for i, f := range list {
			job.Log("installing", f.name)
			var err error
			if commands[i], err = f.install(job.Context()); err != nil {
				job.Fatalf("install %s: %v", f.name, err)
			}
			topics = append(topics, fmt.Sprint("app", i, "-", strings.Map(letters, f.name)))
		}
		j := &journey{sitePair: startPair(job, c.FollowOptions, topics)}
		for i, f := range list {
			j.start(f, commands[i], topics[i])
		}
		j.awaitFollowers(time.Now(), func(*runningFollower) {})
		for _, silent := range []bool{false, true} {
			j.lose(silent)
			if c.Witness {
				j.lose(silent)
			} else {
				j.failBack()
			}
		}
		if c.Witness {
			j.switchOver()
		}
		j.print()
	})
}

func (j *journey) start(f follower, command []string, topic string) {
	line := slices.Concat(j.clientPrefix, command, []string{j.bootstrap, topic}, f.group)
	if !j.Defaults {
		line = append(line, f.tuned...)
	}
	r := &runningFollower{follower: f, log: filepath.Join(j.job.TempDir(), topic+".log"), acked: map[int64]bool{}, read: map[int64]bool{}}
	var err error
	if r.program, err = jvm.StartCommand(r.log, line...); err != nil {
		j.job.Fatal(err)
	}
	j.job.Cleanup(r.program.Kill)
	j.followers = append(j.followers, r)
}

// lose kills or freezes the active site, and brings it back once the clients have moved.
func (j *journey) lose(silent bool) {
	lost, name := j.active, "refused"
	began := time.Now()
	if silent {
		name = "silent"
		j.silence(lost)
	} else {
		lost.Kill()
	}
	if !j.Witness {
		time.Sleep(time.Until(began.Add(operatorDelay)))
		j.standby.Mirrors(j.job, "dr", "--failover", "--wait")
	}
	j.moved(name, began)
	if silent {
		lost.Thaw(j.job)
	} else {
		lost.Restart(j.job)
	}
	if !j.Witness {
		j.active.Mirrors(j.job, "dr", "--failback", "--prepare", "--timeout", "1m")
	}
	j.settle()
}

// operatorDelay is when a manual failover begins. A witness takes about as long.
const operatorDelay = 12 * time.Second

func (j *journey) failBack() {
	began := time.Now()
	j.active.Mirrors(j.job, "dr", "--failback", "--timeout", "1m")
	j.moved("failback", began)
	j.settle()
}

func (j *journey) switchOver() {
	began := time.Now()
	j.standby.Mirrors(j.job, "dr", "--switchover", "--wait")
	j.moved("switchover", began)
	j.settle()
}

// moved records how long after its beginning each follower works again, at the other site.
func (j *journey) moved(name string, began time.Time) {
	opened := j.awaitSwap()
	j.job.Logf("%s: %s opened its service listener after %.1f s", name, j.active.Cluster, opened.Sub(began).Seconds())
	j.moves = append(j.moves, strings.ToUpper(name))
	for _, r := range j.followers {
		r.results = append(r.results, "-")
	}
	j.awaitFollowers(opened, func(r *runningFollower) {
		r.results[len(r.results)-1] = fmt.Sprintf("%.0f", time.Since(began).Seconds())
		j.job.Logf("%s: %s works after %.1f s", name, r.name, time.Since(began).Seconds())
	})
}

// awaitFollowers waits until each follower has read all older records and one that was produced after an instant.
func (j *journey) awaitFollowers(since time.Time, works func(*runningFollower)) {
	waiting := slices.DeleteFunc(slices.Clone(j.followers), func(r *runningFollower) bool { return r.lost })
	for ; len(waiting) > 0; time.Sleep(pollInterval) {
		waiting = slices.DeleteFunc(waiting, func(r *runningFollower) bool {
			err := r.update()
			switch {
			case err == nil && r.worksSince(since):
				works(r)
				return true
			case err == nil && time.Since(since) > j.Patience:
				err = errors.New("it did not follow within " + j.Patience.String())
			}
			if err != nil {
				j.job.Errorf("%s: %v; %d acknowledged records are unread; see %s", r.name, err, r.unread(since), r.log)
				r.lost = true
				r.program.Kill()
			}
			return r.lost
		})
	}
}

func (j *journey) print() {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintf(w, "\nSECONDS FROM THE FAULT\t%s\tACKED\tFAILED SENDS\n", strings.Join(j.moves, "\t"))
	for _, r := range j.followers {
		_, _ = fmt.Fprintf(w, "%s\t%s\t%d\t%d\n", r.name, strings.Join(r.results, "\t"), len(r.acked), r.failed)
	}
	_ = w.Flush()
}
