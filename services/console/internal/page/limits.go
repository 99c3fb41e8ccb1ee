package page

import "time"

const (
	// Timeout bounds the time to produce a page. Nodes hold a request for up to two seconds while there is no leader, so most
	// elections go unnoticed.
	Timeout = 5 * time.Second
	// actionTimeout replaces Timeout for an action such as an undo, which may have to restore millions of keys.
	actionTimeout = time.Hour
	// formBytesMax bounds a form: the largest value, as hex digits.
	formBytesMax = 8 << 20
	// answersMax and answersBytesMax bound the answers that are kept for repeats of submitted forms.
	answersMax      = 1000
	answersBytesMax = 32 << 20

	// EntriesMax bounds the rows of a page that lists keys or versions.
	EntriesMax = 100

	// scanKeysMax and scanBytesMax bound what one search reads, in requests of scanPageBytes.
	scanKeysMax   = 20_000
	scanBytesMax  = 16 << 20
	scanPageBytes = 512 << 10
	// cellLinesMax bounds the lines of a list in a table cell.
	cellLinesMax = 6
)
