package keycmd

import (
	"context"
	"os"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// TxnCommand returns kvorum txn.
func TxnCommand() *subcommand.Command {
	return &subcommand.Command{
		Name: "txn", Args: "[JSON]", Summary: "run a conditional transaction", Most: 1,
		Example: "kvorum txn <transaction.json",
		Details: `Reads the transaction from stdin if JSON is omitted or is -:

  kvorum txn '{"if":[{"key":"/leader","create_revision":0}],
               "then":[{"put":{"key":"/leader","value":"server-3"}}],
               "else":[{"get":{"key":"/leader"}}]}'

Prints the response as JSON. Exit code 3 if the conditions failed and the "else" branch ran.`,
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			if s.Output == "table" {
				return subcommand.Usagef("txn supports only JSON output")
			}
			arg := "-"
			if len(args) > 0 {
				arg = args[0]
			}
			if info, err := os.Stat(arg); err == nil && info.Mode().IsRegular() {
				return subcommand.Usagef("%s is a file: usage: %s <%s", arg, subcommand.Line(s, "txn"), shell.Join(arg))
			}
			body, err := s.Argument(ctx, arg, int64(api.PayloadBytes(api.RequestBytesCeiling)))
			if err != nil {
				return err
			}
			if body, err = utf8Text(body); err != nil {
				return err
			}
			var req kvpb.TxnRequest
			if err := kvjson.Unmarshal(body, &req); err != nil {
				return err
			}
			if err := requireValues(&req); err != nil {
				return err
			}
			var resp kvpb.TxnResponse
			if err := s.Call(ctx, api.SubjectTxn, &req, &resp); err != nil {
				return err
			}
			if err := s.JSON(&resp); err != nil {
				return err
			}
			if !resp.GetSucceeded() {
				return subcommand.ErrNo
			}
			return nil
		},
	}
}

// requireValues refuses a put without a "value" field, which would replace the key's value with an empty one.
func requireValues(req *kvpb.TxnRequest) error {
	for _, op := range slices.Concat(req.GetSuccess(), req.GetFailure()) {
		if put := op.GetPut(); put != nil && put.Value == nil && !put.GetIgnoreValue() && put.Add == nil {
			return subcommand.Usagef(`the put of %s has no "value": for an empty one, add "value":""`, subcommand.KeyText(string(put.GetKey())))
		}
		if nested := op.GetTxn(); nested != nil {
			if err := requireValues(nested); err != nil {
				return err
			}
		}
	}
	return nil
}
