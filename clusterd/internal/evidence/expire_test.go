package evidence

import (
	"testing"
	"time"
)

func TestExpireOnANodeThatWasNeverController(t *testing.T) {
	if err := NewNodeRecorder(time.Now).Expire(time.Now()); err != nil {
		t.Error(err)
	}
}
