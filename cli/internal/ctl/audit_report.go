package ctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/alecthomas/kong"

	"lockstep/actors/audit"
	"lockstep/cli/internal/auditpage"
)

type auditReport struct {
	auditFlags
	auditPeriod
	Out    string `xor:"action" required:"" placeholder:"FILE" help:"Write the report to this new file."`
	Verify string `xor:"action" required:"" placeholder:"FILE" help:"Check an earlier report against the journals."`
}

type reportFile struct {
	File   string `json:"file"`
	SHA256 string `json:"sha256"`
}

type writtenReport struct {
	reportFile
	audit.Report
}

type verifiedReport struct {
	reportFile
	audit.Verification
}

func (c *auditReport) Run(cli *kong.Context) error {
	if c.Verify == "" {
		return runAudit(cli, &c.auditFlags, c.query(), c.write, (*auditText).written)
	}
	if c.auditPeriod != (auditPeriod{}) {
		return errors.New("--verify takes the topic and the period from the report: leave out --topic, --since and --until")
	}
	return runAudit(cli, &c.auditFlags, audit.Query{}, c.verify, (*auditText).verified)
}

func (c *auditReport) write(ctx context.Context, sites []audit.Source, q audit.Query) (result writtenReport, err error) {
	// An earlier report is evidence, so it is never overwritten.
	file, err := os.OpenFile(c.Out, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return result, fmt.Errorf("--out: %w; name a new file in a writable directory", err)
	}
	defer func() {
		if err = errors.Join(err, file.Close()); err != nil {
			_ = os.Remove(c.Out)
		}
	}()
	if result.Report, err = audit.Seal(ctx, sites, q); err != nil {
		return result, err
	}
	page, err := auditpage.Render(result.Report, time.Now().UnixMilli())
	if err != nil {
		return result, err
	}
	result.reportFile = reportFile{c.Out, audit.Hash(page)}
	_, err = file.Write(page)
	return result, err
}

func (c *auditReport) verify(ctx context.Context, sites []audit.Source, _ audit.Query) (result verifiedReport, err error) {
	page, err := os.ReadFile(c.Verify)
	if err != nil {
		return result, fmt.Errorf("--verify: %w", err)
	}
	report, edited, err := auditpage.Parse(page)
	if err != nil {
		return result, fmt.Errorf("--verify %s: %w", c.Verify, err)
	}
	result.reportFile = reportFile{c.Verify, audit.Hash(page)}
	if result.Verification, err = audit.Verify(ctx, sites, report); edited {
		result.Verdict, result.Problems = audit.Altered, append(result.Problems, c.Verify+" was edited after it was written")
	}
	return result, err
}
