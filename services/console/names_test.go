package console

import (
	"github.com/kvorum/kvorum/services/console/internal/keys"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// Short names for the tests, in which "page" and "keys" are variables.
var (
	each  = page.Each
	endOf = page.EndOf
	href  = page.Href
)

const (
	eventsMax     = keys.EventsMax
	previewsBytes = keys.PreviewsBytes
	fieldCheckbox = page.FieldCheckbox
	fieldPassword = page.FieldPassword
	pageTimeout   = page.Timeout
	rootRole      = page.RootRole
)

// What browsers send.
const (
	cookieHidesValues = "kvorum-hides-values"
	matchPrefix       = "prefix"
	matchKey          = "one key"
	matchAll          = "all keys"
)
