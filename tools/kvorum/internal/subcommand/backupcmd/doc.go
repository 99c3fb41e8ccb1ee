// Package backupcmd has the commands that back up and migrate data.
package backupcmd
