// Package backup has the commands that back up and migrate data.
package backup
