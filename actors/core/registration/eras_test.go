package registration

import "testing"

func TestEraOutlastsTheMirrorThatTookOver(t *testing.T) { // C8
	l := registered(t)
	last[ErasKept](t, l.do(KeepEras{Topics: []TopicEra{{Topic: topicA, Era: 2}}}))
	l.do(KeepEras{Topics: []TopicEra{{Topic: topicA, Era: 1}}})
	l.restart()
	if answer := l.register(register(2, 0)); answer.Era != 2 || l.gates(topicA) != 1 {
		t.Errorf("a destination is told %+v", answer)
	}
}
