package ctl

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

type usersCommand struct {
	clientFlags
	List   usersList   `cmd:"" default:"1" help:"List SCRAM users."`
	Set    usersSet    `cmd:"" help:"Create a SCRAM user or change its password."`
	Delete usersDelete `cmd:"" help:"Delete a user's SCRAM credential."`
}

type scramUser struct {
	User      string `arg:"" json:"user" help:"User name, without the User: prefix."`
	Mechanism string `json:"mechanism" enum:"SCRAM-SHA-256,SCRAM-SHA-512" default:"SCRAM-SHA-512" help:"SCRAM-SHA-256 or SCRAM-SHA-512."`
}

func (u scramUser) mechanism() kadm.ScramMechanism {
	if u.Mechanism == kadm.ScramSha256.String() {
		return kadm.ScramSha256
	}
	return kadm.ScramSha512
}

type usersList struct{}

func (*usersList) Run(parent *usersCommand, w io.Writer) error {
	return parent.withAdmin(func(ctx context.Context, adm *kadm.Client) error {
		described, err := adm.DescribeUserSCRAMs(ctx)
		if err != nil {
			return fmt.Errorf("list users: %w", err)
		}
		users, t := []scramUser{}, table{heads: []string{"USER", "MECHANISM"}, names: []int{0}}
		for _, user := range described.Sorted() {
			for _, credential := range user.CredInfos {
				users = append(users, scramUser{user.User, credential.Mechanism.String()})
				t.add(user.User, credential.Mechanism.String())
			}
		}
		if parent.JSON {
			return printJSON(w, users)
		}
		t.print(w)
		return nil
	})
}

type usersSet struct {
	scramUser
	PasswordFile string `required:"" placeholder:"FILE" help:"File that holds the password on one line; /dev/stdin reads standard input."`
	Iterations   int32  `default:"4096" help:"SCRAM iterations, 4096 to 16384."`
}

func (c *usersSet) Run(parent *usersCommand, w io.Writer) error {
	if c.Iterations < 4096 || c.Iterations > 16384 {
		return fmt.Errorf("--iterations %d: use 4096 to 16384", c.Iterations)
	}
	content, err := os.ReadFile(c.PasswordFile)
	if err != nil {
		return fmt.Errorf("--password-file: %w", err)
	}
	password := strings.TrimSuffix(strings.TrimSuffix(strings.TrimPrefix(string(content), "\ufeff"), "\n"), "\r")
	if password == "" || strings.ContainsAny(password, "\r\n\x00") {
		return fmt.Errorf("--password-file %s must hold the password on a single line of UTF-8", c.PasswordFile)
	}
	return parent.alter(w, "Set", c.scramUser, nil, []kadm.UpsertSCRAM{{User: c.User, Mechanism: c.mechanism(), Iterations: c.Iterations, Password: password}})
}

type usersDelete struct{ scramUser }

func (c *usersDelete) Run(parent *usersCommand, w io.Writer) error {
	return parent.alter(w, "Deleted", c.scramUser, []kadm.DeleteSCRAM{{User: c.User, Mechanism: c.mechanism()}}, nil)
}

func (c *usersCommand) alter(w io.Writer, done string, user scramUser, deletions []kadm.DeleteSCRAM, upserts []kadm.UpsertSCRAM) error {
	return c.withAdmin(func(ctx context.Context, adm *kadm.Client) error {
		altered, err := adm.AlterUserSCRAMs(ctx, deletions, upserts)
		if result := altered[user.User]; result.Err != nil {
			err = brokerError(result.Err, result.ErrMessage)
		}
		if err != nil {
			return fmt.Errorf("user %q: %w", user.User, err)
		}
		if c.JSON {
			return printJSON(w, user)
		}
		fmt.Fprintf(w, "%s the %s password of %s\n", done, user.Mechanism, printable(user.User))
		return nil
	})
}
