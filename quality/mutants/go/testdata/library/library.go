// Package library has one statement for each result that a mutant can have.
package library

// A Behaviour tells the adapter what to print. Each field is false or 0 only in a mutant.
type Behaviour struct {
	Starts, Answers, IsSafe, IsPrompt, Decides, IsTested bool
	Messages                                             int
}

func Get() (b Behaviour) {
	b.Starts = true
	b.Answers = true
	b.IsSafe = true
	b.IsPrompt = true
	b.Messages = 4
	b.Decides = true
	b.IsTested = true
	b.Messages = b.Messages * 1
	return b
}

func Unused(b *Behaviour) {
	b.Messages = 0
}
