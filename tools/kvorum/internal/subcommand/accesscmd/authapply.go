package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// applyVerb returns the verb auth apply, and adds its flags to flags.
func applyVerb(flags *pflag.FlagSet, dry *bool) subcommand.Verb {
	prune := flags.Bool("prune", false, "apply: delete the users and roles that are not in FILE")
	reset := flags.Bool("reset-passwords", false, "apply: also set the passwords that are unchanged, which closes those users' connections and revokes their tokens")
	parts := flags.Bool("parts", false, "apply: use several requests, revocations first, if the changes do not fit in one")
	return subcommand.Verb{Name: "apply", Args: "FILE", Flags: "prune dry-run reset-passwords parts", Summary: "make users and roles match a YAML file, in one atomic change",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			file, err := readAuthFile(ctx, s, args[0])
			if err != nil {
				return err
			}
			if *prune && len(file.Users)+len(file.Roles) == 0 {
				return api.Errorf(api.KindBadRequest, "%s has no users or roles, so --prune would delete all of them", subcommand.Text(args[0]))
			}
			for _, warning := range file.Warnings {
				s.Warn(warning)
			}
			run := authRun{s: s, file: file, plan: authPlan{prune: *prune, resetPasswords: *reset, logf: logOnce(s)}, dry: *dry, parts: *parts}
			return run.apply(ctx)
		}}
}

// authRun is one run of auth apply.
type authRun struct {
	s          *subcommand.Session
	file       *authFile
	plan       authPlan // a template without steps; each attempt fills a copy
	dry, parts bool
	done       int // the changes that were made so far
}

// outdatedPlan has the kinds of errors with which the cluster refuses a plan because another client has changed users or roles
// since the plan was made. The refused request has changed nothing.
var outdatedPlan = []api.Kind{
	api.KindUserExists, api.KindRoleExists, api.KindUserNotFound, api.KindRoleNotFound, api.KindRoleNotGranted, api.KindRangeNotGranted,
}

// apply plans the changes and makes them. It plans again if a concurrent change by another client has made the plan fail.
func (r *authRun) apply(ctx context.Context) error {
	var replans subcommand.Replans
	for {
		plan := r.plan
		steps, err := planSteps(ctx, r.s, r.file, &plan)
		total := r.done + len(steps)
		if err == nil {
			err = r.commit(ctx, steps)
		}
		switch {
		case slices.Contains(outdatedPlan, api.KindOf(err)) && replans.Allow(len(steps)):
		case err != nil && r.done > 0:
			return fmt.Errorf("after %d of %d changes: %w", r.done, total, err)
		default:
			return err
		}
	}
}

// commit makes the changes of one plan, or prints them in a dry run.
func (r *authRun) commit(ctx context.Context, steps []step) error {
	switch {
	case len(steps) == 0 && r.done == 0:
		r.s.Logf("no changes")
	case len(steps) > api.MaxAuthChanges && !r.parts:
		return api.Errorf(api.KindTooLarge, "%d changes do not fit in one request of %d, and nothing was changed: --parts makes them in several", len(steps), api.MaxAuthChanges)
	case r.dry:
		return printSteps(r.s, steps)
	}
	for part := range slices.Chunk(steps, api.MaxAuthChanges) {
		if err := applySteps(ctx, r.s, part); err != nil {
			return err
		}
		r.done += len(part)
	}
	return nil
}

// logOnce returns a function that logs each line only once, so that a new plan does not repeat the notices of the last.
func logOnce(s *subcommand.Session) func(format string, args ...any) {
	logged := map[string]bool{}
	return func(format string, args ...any) {
		if line := fmt.Sprintf(format, args...); !logged[line] {
			logged[line] = true
			s.Logf("%s", line)
		}
	}
}

func readAuthFile(ctx context.Context, s *subcommand.Session, path string) (_ *authFile, err error) {
	var data []byte
	if path == "-" {
		path = "stdin"
		data, err = s.Argument(ctx, "-", input.FileBytesMax)
	} else {
		data, err = input.ReadRawFile(path)
	}
	if err != nil {
		return nil, err
	}
	return parseAuthFile(path, data)
}

// planSteps connects, and compares a file with the cluster's users and roles.
func planSteps(ctx context.Context, s *subcommand.Session, file *authFile, p *authPlan) ([]step, error) {
	c, err := s.Connect(ctx)
	if err != nil {
		return nil, err
	}
	current, err := c.Users(ctx) // this read is linearizable, so the status and the logins below are not stale
	if err != nil {
		return nil, err
	}
	status, err := c.AuthStatus(ctx)
	if err != nil {
		return nil, err
	}
	if !status.GetEnabled() {
		p.logf("users and roles have no effect until authentication is enabled: see kvorum auth enable")
	}
	given, _, _ := strings.Cut(s.Login.User, ":") // without authentication, the cluster does not know the caller
	p.enabled, p.protected = status.GetEnabled(), []string{rootName, status.GetUser(), given}
	if p.enabled {
		if p.samePassword, err = samePasswords(ctx, c, file, current); err != nil {
			return nil, err
		}
	}
	err = p.compare(file, current)
	return slices.Concat(p.revocations, p.grants), err
}

// samePasswords returns the names of the existing users whose password in the file is in effect. The cluster does not reveal
// hashes, so samePasswords tries to log in with each password. That needs authentication to be enabled.
func samePasswords(ctx context.Context, c *client.Client, file *authFile, current *kvpb.AuthListResponse) (map[string]bool, error) {
	hasPassword, same := map[string]bool{}, map[string]bool{}
	for _, u := range current.GetUsers() {
		hasPassword[u.GetName()] = !u.GetNoPassword()
	}
	for _, u := range file.Users {
		if u.Password == "" || !hasPassword[u.Name] {
			continue
		}
		_, _, err := c.Token(ctx, u.Name, u.Password)
		if err != nil && !errors.Is(err, client.ErrLoginFailed) {
			return nil, fmt.Errorf("%s: check the password: %w", u.Place, err)
		}
		same[u.Name] = err == nil
	}
	return same, nil
}

// applySteps sends the steps in one request. It hashes the passwords itself, because a node could not hash so many within the
// request's timeout.
func applySteps(ctx context.Context, s *subcommand.Session, steps []step) (err error) {
	var changes []*client.AuthChange
	for _, st := range steps {
		change := proto.CloneOf(st.change)
		if st.password != "" {
			login := cmp.Or(change.GetAddUser(), change.GetSetLogin())
			login.PasswordHash, err = bcrypt.GenerateFromPassword([]byte(st.password), bcrypt.DefaultCost)
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		changes = append(changes, change)
	}
	if err := refreshNkeys(ctx, s.Client, changes); err != nil {
		return err
	}
	resp, err := s.Client.ChangeUsers(ctx, changes...)
	if err != nil {
		return err
	}
	warnIfBehind(s, resp)
	return printSteps(s, steps)
}

// refreshNkeys copies each user's current nkeys into the changes that set a password. Hashing takes long, and such a change must
// not restore an nkey that was replaced in the meantime.
func refreshNkeys(ctx context.Context, c *client.Client, changes []*client.AuthChange) error {
	for _, change := range changes {
		if login := change.GetSetLogin(); login != nil {
			u, err := c.User(ctx, login.GetName())
			if err != nil {
				return err
			}
			login.Nkeys = u.GetNkeys()
		}
	}
	return nil
}

func printSteps(s *subcommand.Session, steps []step) error {
	request := &kvpb.AuthChangeRequest{}
	var lines []string
	for _, st := range steps {
		request.Changes, lines = append(request.Changes, st.change), append(lines, st.line)
	}
	return s.Print(request, lines...)
}
