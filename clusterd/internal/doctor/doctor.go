// Package doctor implements the checks of clusterctl doctor. They run inside clusterd, because only the daemon has the
// mirror's credentials, its view of the network and its disks.
package doctor

import (
	"fmt"

	"lockstep/protocol/messages"
)

// Finding is the result of one check.
type Finding = messages.DiagnoseMirrorResponseFinding

// The statuses of a finding.
const (
	OK   = "OK"
	Warn = "WARN" // mirroring works, but is slower or less safe than it could be
	Fail = "FAIL" // mirroring does not work, or will stop soon
	Skip = "SKIP" // the check could not run
)

// check is the name of a check. Scripts select findings by it.
type check string

const (
	checkBootstrap   check = "bootstrap"
	checkAdvertised  check = "advertised"
	checkTLS         check = "tls"
	checkLogin       check = "login"
	checkACLs        check = "acls"
	checkPatterns    check = "patterns"
	checkConfirmed   check = "confirmed"
	checkNATS        check = "nats"
	checkRoundTrip   check = "round-trip"
	checkClock       check = "clock"
	checkHost        check = "host"
	checkFsync       check = "fsync"
	checkSpace       check = "space"
	checkDescriptors check = "descriptors"
	checkDisks       check = "disks"
	checkSettings    check = "settings"
)

func (c check) ok(format string, args ...any) Finding {
	return Finding{Check: string(c), Status: OK, Detail: fmt.Sprintf(format, args...)}
}

func (c check) problem(status, detail, remedy string) Finding {
	return Finding{Check: string(c), Status: status, Detail: detail, Remedy: remedy}
}
