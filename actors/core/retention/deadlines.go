package retention

import (
	"math"

	"lockstep/actors/core"
)

// Never is the wait for something that time alone does not bring about.
const Never = int64(math.MaxInt64)

// untilAge returns the time until a timestamp is age old. Settings use MaxInt64 for no limit, so the sum saturates.
func untilAge(timestamp, age, now int64) int64 {
	return timestamp + min(age, Never-timestamp) - now
}

// UntilExpired returns for how many ms Expired will find nothing in an unchanged log, whatever the limit.
func (l *Log) UntilExpired(r Rules, now int64) int64 {
	if _, _, expired := l.Expired(r, now, l.next); expired {
		return 0
	}
	wait := Never
	for _, s := range l.segments {
		switch {
		case r.Ms < 0:
			return Never
		case s.newest() >= 0:
			return min(wait, untilAge(s.newest(), r.Ms, now))
		case l.opened > 0:
			wait = untilAge(l.opened, r.Ms, now)
		}
	}
	return wait
}

// UntilDirty returns for how many ms the result of Dirty will stay the same for an unchanged log and limit.
func (l *Log) UntilDirty(cleaned core.Offset, lag Lag, now int64) int64 {
	wait := Never
	for _, s := range l.segments {
		if s.next <= cleaned || s.first < 0 {
			continue
		}
		for _, until := range []int64{untilAge(s.first, lag.MostMs, now), untilAge(s.max, lag.LeastMs, now)} {
			if until >= 0 {
				wait = min(wait, until)
			}
		}
	}
	return wait
}

// Until returns for how many ns Note and Before need not be called for a log that still ends at end.
func (i *Idle) Until(now, after int64, end core.Offset) int64 {
	wait := Never
	for n, m := range i.marks {
		if until := untilAge(m.at, after, now); until > 0 && m.end > 0 {
			wait = min(wait, until)
		}
		if n == len(i.marks)-1 && m.end < end {
			wait = min(wait, untilAge(m.at, after/fineness, now))
		}
	}
	return wait
}
