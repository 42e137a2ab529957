package ctl

import (
	"slices"
	"strings"
	"testing"
)

func TestTopicListSpellings(t *testing.T) {
	both := []string{"orders", "payments"}
	for text, want := range map[string][]string{
		"orders,payments": both, "orders, payments": both, " orders payments ": both, "orders;payments,": both,
		"orders\r\npayments\r\n": both, "orders,\u00a0payments": both,
		"orders | payments": {"orders|payments"},
		"t[0-9]{1,3},u.*":   {"t[0-9]{1,3}", "u.*"},
		`t\d{1\,3}`:         {`t\d{1,3}`},
		`t\d*,[a-z]*`:       {`t\d*`, "[a-z]*"},
	} {
		if got, err := parseTopicList(text); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"orders-*": `write "orders-.*"`, "*": `write ".*"`, `"orders"`: "no topic name", "{orders,payments}": "no topic name",
		"[orders, payments]": "remove the brackets", "orders(": "regular expression", "/orders.*/": "no topic name",
	} {
		if _, err := parseTopicList(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", text, err, want)
		}
	}
}

func FuzzTopicList(f *testing.F) {
	f.Add("orders, t[0-9]{1,3};a | b")
	f.Fuzz(func(t *testing.T, text string) {
		items, _ := parseTopicList(text)
		for _, item := range items {
			if item == "" || checkTopicPattern(item) != nil {
				t.Fatalf("%q gave the unusable item %q", text, item)
			}
		}
	})
}
