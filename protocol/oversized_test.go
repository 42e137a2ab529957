package protocol

import (
	"math"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnOversizedErrorMessageIsShortened(t *testing.T) {
	message := "unknown topic " + strings.Repeat("€", math.MaxInt16) + "; create it first"
	for _, version := range []int16{1, 4} {
		sent := &kmsg.DescribeConfigsResponse{Version: version,
			Resources: []kmsg.DescribeConfigsResponseResource{{ResourceName: "a"}, {ErrorCode: 3, ErrorMessage: &message}}}
		got := &kmsg.DescribeConfigsResponse{Version: version}
		if err := DecodeResponse(AppendResponse([]byte("before"), 1, sent)[len("before")+4:], got); err != nil {
			t.Fatalf("v%d: %v", version, err)
		}
		r := got.Resources[1]
		if m := *r.ErrorMessage; r.ErrorCode != 3 || !utf8.ValidString(m) || !strings.HasPrefix(m, "unknown topic €") || !strings.HasSuffix(m, "€; create it first") {
			t.Errorf("v%d: code %d, message %q", version, r.ErrorCode, m)
		}
	}
}

func TestOversizedDataFailsAtTheReceiver(t *testing.T) {
	name := strings.Repeat("n", math.MaxInt16+1)
	resp := &kmsg.DescribeConfigsResponse{Version: 4, Resources: []kmsg.DescribeConfigsResponseResource{{ResourceName: name}}}
	if err := DecodeResponse(AppendResponse(nil, 1, resp)[4:], &kmsg.DescribeConfigsResponse{Version: 4}); err == nil {
		t.Error("the response was decoded")
	}
	header, body, err := ParseHeader(AppendRequest(nil, 1, nil, &kmsg.HeartbeatRequest{Version: 4, Group: name})[4:])
	if err != nil {
		t.Fatal(err)
	}
	if _, err := DecodeRequest(header, body); err == nil {
		t.Error("the request was decoded")
	}
}
