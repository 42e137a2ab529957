package pattern

import "regexp/syntax"

// Span is a set of names in the terms of an ACL: one name, or all names with a prefix.
type Span struct {
	Text   string
	Prefix bool
}

const maxSpans = 64

// Cover returns spans that together contain every name the pattern matches. They may contain more.
func Cover(text string) []Span {
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return []Span{{Prefix: true}}
	}
	return cover(tree)
}

func cover(re *syntax.Regexp) (spans []Span) {
	switch re.Op {
	case syntax.OpEmptyMatch, syntax.OpBeginText, syntax.OpEndText:
		spans = []Span{{}}
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase == 0 {
			spans = []Span{{Text: string(re.Rune)}}
		}
	case syntax.OpCharClass:
		for i := 0; i < len(re.Rune); i += 2 {
			for r := re.Rune[i]; r <= re.Rune[i+1] && len(spans) <= maxSpans; r++ {
				spans = append(spans, Span{Text: string(r)})
			}
		}
	case syntax.OpQuest:
		spans = append(cover(re.Sub[0]), Span{})
	case syntax.OpCapture, syntax.OpAlternate:
		for _, sub := range re.Sub {
			spans = append(spans, cover(sub)...)
		}
	case syntax.OpConcat:
		spans = []Span{{}}
		for _, sub := range re.Sub {
			spans = concat(spans, cover(sub))
		}
	default:
	}
	if len(spans) == 0 || len(spans) > maxSpans {
		return []Span{{Prefix: true}}
	}
	return spans
}

func concat(heads, tails []Span) (spans []Span) {
	for _, head := range heads {
		if head.Prefix || len(heads)*len(tails) > maxSpans {
			spans = append(spans, Span{head.Text, true})
			continue
		}
		for _, tail := range tails {
			spans = append(spans, Span{head.Text + tail.Text, tail.Prefix})
		}
	}
	return spans
}
