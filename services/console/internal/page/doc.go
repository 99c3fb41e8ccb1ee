// Package page is what the console's pages have in common: the request of a visitor, templates and assets, error pages, forms, tables,
// and the visitor's permissions. It knows no particular page: the package console passes them to a [Site].
package page
