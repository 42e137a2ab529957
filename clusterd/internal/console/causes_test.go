package console

import (
	"cmp"
	goflag "flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lockstep/clusterd/internal/witness"
	"lockstep/testkit/testenv"
)

var update = goflag.Bool("update", false, "rewrite docs/reference/causes.md")

var allConditions = []*condition{
	keptCopiesFillDisk, lockedOut, accessDiffers, defaultsDiffer, limitsDiffer, failoverNotReady, emptyPair, noWayBack, standbyTopic, standbyWrites, standbyTookOver, stranded, writingToCopy, groupAtTwoSites, servicePortFailed, protected,
	localOnly, undescribed, unproven, unavailable, replicasDown, diskHangs, damaged, canMove, obscuredBlocked, obscuredUnknown, asyncSource, destinationSilent,
	leftBehind, holdsAcks, awaited, unreported, arming, released, held, notGated, switchingOver, moved, ignoredFailover, asyncCopy,
	notMirrored, selectedButMissing, asyncStalled, unconfirmed, belowPinnedISR, catchingUp, staleCopy, forgottenTakeover, copiedBothWays,
	unregisterDenied, paused, diverged, orphaned, failed, stopping, failedOver, switchedOver, splitBrain, patternGap,
	patternsReleased, recordsSkipped, metadataStale, aclsFailing, offsetsOff, offsetsSkipped, cleanupSuspended, cleanupLeftSuspended, weakAcks,
	mixedTransactions, mixedStreams, brokerDown, nodeDown, brokerLossy, volumeFull, unreadable, deletedAtSource, mirrorEnded,
	unmirrored, keptCopy, stopped, twoWriters, stoppedAtPeer, onlyAsync, failoverCommands, keptCopiesLost, noLongerMirrored, skippedBeforeSync, replacedBlocked, replacedUnknown, throttledSync, throttledBrokers,
}

const causesIntro = `# Causes and remedies

<!-- Written by: go test ./clusterd/internal/console -run CausesPage -update -->

Each problem in [status](../console.md) has one of these codes. The first is the site's *cause* in the metrics and in /health/mirrors.
Status prints the same remedies with the names and addresses filled in. Run a command at the site that reports the problem, unless the text names another.
Where the site has no such mirror itself, --pair also needs the other site's address as --source-server.
Two more causes need [both sites](../console.md#in-a-terminal).

| Cause | State or severity | Problem | Remedy |
|---|---|---|---|
`

func TestCausesPageListsEveryCondition(t *testing.T) {
	files, err := filepath.Glob("*.go")
	testenv.Must(t, err)
	defined := 0
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		source, err := os.ReadFile(name)
		testenv.Must(t, err)
		defined += len(regexp.MustCompile(`= (&condition\{|obscured\(|replaced\()`).FindAll(source, -1))
	}
	if defined != len(allConditions) {
		t.Fatalf("the package defines %d conditions, and allConditions lists %d", defined, len(allConditions))
	}

	paired := &assessment{facts: &facts{failover: &witness.Status{Decides: true}}}
	var rows []string
	for _, c := range allConditions {
		if c.severity == none {
			continue
		}
		remedy := describeSteps(c.remedies)
		if witnessed := describeSteps(paired.advice(&finding{condition: c})); witnessed != remedy {
			remedy += " **With a witness:** " + witnessed
		}
		rows = append(rows, fmt.Sprintf("| `%s` | %s | %s | %s |\n", c.code, cmp.Or(string(c.state), c.severity.String()), c.title, remedy))
	}
	slices.Sort(rows)
	want := causesIntro + strings.NewReplacer(" {connect}", "", " {http}", "", "{other-site}", "", "{--mirror}", "--mirror MIRROR", "{--topics}", "--topics TOPICS", "{--exclude}", "--exclude TOPICS",
		"{each-topic}", "TOPIC", "{site}", "SITE", "{source}", "SOURCE", "{destination}", "DESTINATION", "{mirror}", "MIRROR", "{topics}", "TOPICS",
		"{subject}", "NAME", "{timeout}", "the timeout").Replace(strings.Join(rows, ""))
	const page = "../../../docs/reference/causes.md"
	if *update {
		testenv.Must(t, os.WriteFile(page, []byte(want), 0o644))
	}
	if have, err := os.ReadFile(page); err != nil || string(have) != want {
		t.Errorf("%s is out of date (%v): run this test with -update", page, err)
	}
}

func describeSteps(steps []step) string {
	var parts []string
	for _, s := range steps {
		if parts = append(parts, s.text); s.command != "" {
			parts = append(parts, "`"+s.command+"`")
		}
	}
	return strings.Join(parts, " ")
}
