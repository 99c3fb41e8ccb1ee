// Package accesscmd has the commands that control access: users, roles and certificates.
package accesscmd
