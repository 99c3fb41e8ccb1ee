package cli

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

func txnCommand() *command {
	return &command{
		name: "txn", args: "[JSON]", summary: "run a conditional transaction", most: 1,
		example: "kvorum txn <transaction.json",
		details: `Reads the transaction from stdin if JSON is omitted or is -:

  kvorum txn '{"if":[{"key":"/leader","create_revision":0}],
               "then":[{"put":{"key":"/leader","value":"server-3"}}],
               "else":[{"get":{"key":"/leader"}}]}'

Prints the response as JSON. Exit code 3 if the conditions failed and the "else" branch ran.`,
		run: func(ctx context.Context, s *session, args []string) error {
			if s.output == "table" {
				return usagef("txn supports only JSON output")
			}
			arg := "-"
			if len(args) > 0 {
				arg = args[0]
			}
			if info, err := os.Stat(arg); err == nil && info.Mode().IsRegular() {
				return usagef("%s is a file: usage: %s <%s", arg, commandLine(s, "txn"), shell.Join(arg))
			}
			body, err := s.argument(ctx, arg, int64(api.PayloadBytes(api.RequestBytesCeiling)))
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
			s.warnOfNoValue(&req)
			var resp kvpb.TxnResponse
			if err := s.call(ctx, api.SubjectTxn, &req, &resp); err != nil {
				return err
			}
			if err := s.json(&resp); err != nil {
				return err
			}
			if !resp.GetSucceeded() {
				return errNo
			}
			return nil
		},
	}
}

// warnOfNoValue tells of puts that name no value: they write an empty one.
func (s *session) warnOfNoValue(req *kvpb.TxnRequest) {
	for _, op := range slices.Concat(req.GetSuccess(), req.GetFailure()) {
		if put := op.GetPut(); put != nil && put.Value == nil && !put.GetIgnoreValue() {
			fmt.Fprintf(s.Err, "kvorum: the put of %s has no \"value\": it writes an empty one\n", keyText(string(put.GetKey())))
		}
		if nested := op.GetTxn(); nested != nil {
			s.warnOfNoValue(nested)
		}
	}
}
