package sim

import "context"

// sink commits in two phases: a while after it has written, it repeats the commit until some site responds.
func (t *transactor) sink(context.Context) error {
	c, m, topics := t.connect(outputTopics[0]), t.model, outputTopics
	if c == nil {
		return errNoSite
	}
	earlier, replaces := t.header, t.started == c && chance(t.random, 0.3)
	if replaces && chance(t.random, 0.5) {
		return t.replaceAndIdle(c)
	}
	if t.started != c || replaces {
		if err := t.restart(c); err != nil {
			return err
		}
	}
	if _, exists := c.target.proc.newest.Names[localTopic]; exists && chance(t.random, 0.5) {
		topics = append([]string{localTopic}, topics...)
	}
	x, err := t.begin(c, topics...)
	if err != nil {
		return err
	}
	t.dawdle(logUniform(t.random, 500*ms, 15*sec))
	for deadline := t.world.now + recoveryTime; t.world.now < deadline && !x.exempt; t.sleep(within(t.random, 50*ms, 600*ms)) {
		// A producer learns of a move only when a request fails.
		if c = t.connect(outputTopics[0]); t.world.witness == nil && x.outcome == notCommitted && chance(t.random, 0.5) {
			c = t.clients[x.began.index]
		}
		if c == nil {
			continue
		}
		asked, writes := t.world.now, m.writesOutput(c.target)
		if replaces && writes && (earlier.ProducerID != t.header.ProducerID || earlier.ProducerEpoch != t.header.ProducerEpoch) { // a restored site issues an epoch again
			switch _, err := t.initID(c, earlier); {
			case err == nil && !x.exempt && !m.isSecondWriter(c.target, x):
				t.world.fail(ruleExactlyOnce+" a fenced producer gets a new epoch"+map[bool]string{true: " after a move"}[x.movedTo != 0], "%s accepts epoch %d of the sink, which is at %d", c.target.id, earlier.ProducerEpoch, t.header.ProducerEpoch)
				fallthrough
			case err == nil:
				return nil
			case refused(err):
				replaces = false
				t.world.cover(coverFenced)
			}
			continue
		}
		header, repeated := t.header, x.outcome == committed
		switch err := t.end(c, true); {
		case err == nil && !repeated && x.number%3 == 0: // as if the response had been lost
			t.header, t.started = header, nil
			t.dawdle(2 * sec)
		case err == nil && x.began != c.target:
			t.world.cover(coverInherited)
			return nil
		case err == nil:
			return nil
		case refused(err) && writes && m.rolesChangedAt < asked:
			if repeated && m.staysOpen(x) {
				t.world.fail(ruleExactlyOnce+" a repeated commit fails"+m.movedSince(x), "%s responds to the second commit of transaction %d with %v", c.target.id, x.number, err)
			} else if m.staysOpen(x) {
				t.world.fail(ruleExactlyOnce+" an open transaction cannot commit"+m.movedSince(x), "%s responds to the commit of transaction %d with %v", c.target.id, x.number, err)
			}
			return err
		}
		t.at = nil
	}
	return errNoSite
}

// replaceAndIdle starts an instance that writes nothing. The one that it replaces then asks for an epoch at the writer.
func (t *transactor) replaceAndIdle(c *client) error {
	m, earlier, wroteAt := t.model, t.header, t.last.beganAt
	x := m.begins(c.target) // the model follows where the fence is protected as it does for a transaction
	err := t.restart(c)
	m.ends(x)
	if t.started = nil; err != nil || t.world.witness == nil && !m.writesOutput(c.target) {
		return err
	}
	t.dawdle(logUniform(t.random, 500*ms, 15*sec))
	if c = t.connect(outputTopics[0]); c == nil || !m.writesOutput(c.target) {
		return errNoSite
	}
	asked := t.world.now
	switch _, err = t.initID(c, earlier); {
	case refused(err):
		t.world.cover(coverFenced)
	case err == nil && m.rolesChangedAt < asked && m.unusualSince(wroteAt) == "" && m.staysOpen(x) && !m.isSecondWriter(c.target, x):
		t.world.fail(ruleExactlyOnce+" a producer with an idle successor gets a new epoch"+m.movedSince(x), "%s accepts epoch %d of the sink, which is at %d",
			c.target.id, earlier.ProducerEpoch, t.header.ProducerEpoch)
	}
	return nil
}
