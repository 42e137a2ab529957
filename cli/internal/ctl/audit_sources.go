package ctl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/alecthomas/kong"

	"lockstep/actors/audit"
	disk "lockstep/journal/audit"
	"lockstep/journal/log"
)

// auditFlags name the sites of an audit.
type auditFlags struct {
	DataDir       []string      `name:"data-dir" sep:"none" placeholder:"DIR" help:"Directory that holds a site's data directories, or one of them; repeatable."`
	HTTP          []string      `name:"http" placeholder:"HOST:PORT" help:"HTTP listener of a running site; repeatable. Without it and --data-dir, LOCKSTEP_HTTP is used."`
	CommandConfig []string      `name:"command-config" sep:"none" placeholder:"FILE" help:"Client properties with TLS and SASL settings: one file for all --http, or one for each."`
	Timeout       time.Duration `default:"1h" help:"How long to wait for each response of a running site."`
	JSON          bool          `name:"json" help:"Print JSON instead of text."`

	activity atomic.Pointer[string]
}

func (f *auditFlags) progress(what string, done, total int) {
	f.activity.Store(new(fmt.Sprintf("Reading %s: %d%%", what, 100*done/max(total, 1))))
}

// showProgress prints what the audit is doing every few seconds, so a quick one prints nothing.
func (f *auditFlags) showProgress(w io.Writer) (stop func()) {
	ticker, stopped := time.NewTicker(3*time.Second), make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for start := time.Now(); ; {
			select {
			case <-ticker.C:
				_, _ = fmt.Fprintf(w, "[%s] %s\n", time.Since(start).Round(time.Second), printable(*cmp.Or(f.activity.Load(), new("Waiting for the site to read its journals"))))
			case <-stopped:
				return
			}
		}
	})
	return func() { ticker.Stop(); close(stopped); running.Wait() }
}

// localSites groups the data directories by the cluster that they belong to.
func (f *auditFlags) localSites() (sites []*audit.Site, err error) {
	seen := map[log.Meta]string{}
	for _, parent := range f.DataDir {
		volumes, err := disk.FindVolumes(parent)
		if err != nil {
			return nil, err
		}
		for _, v := range volumes {
			broker := log.Meta{Cluster: v.Cluster, Broker: v.Broker}
			if other, twice := seen[broker]; twice && v.Broker != 0 {
				return nil, fmt.Errorf("%s and %s are both broker %d of %s: pass one of them", other, v.Path, v.Broker, v.Cluster)
			}
			seen[broker] = v.Path
			i := slices.IndexFunc(sites, func(s *audit.Site) bool { return s.Cluster == v.Cluster })
			if i < 0 {
				i, sites = len(sites), append(sites, &audit.Site{Cluster: v.Cluster, Progress: f.progress})
			}
			sites[i].Dirs = append(sites[i].Dirs, v.Path)
		}
	}
	return sites, nil
}

func (f *auditFlags) remoteSites() (sources []audit.Source, err error) {
	addresses := f.HTTP
	if len(addresses)+len(f.DataDir) == 0 {
		if addresses = strings.Fields(os.Getenv("LOCKSTEP_HTTP")); len(addresses) == 0 {
			return nil, errors.New("name the site to audit: --http HOST:PORT if it is running, or --data-dir DIR")
		}
	}
	if n := len(f.CommandConfig); n > len(addresses) || n > 1 && n < len(addresses) {
		return nil, fmt.Errorf("%d --command-config for %d --http: pass one for all, or one for each", n, len(addresses))
	}
	for i, address := range addresses {
		site := httpAddress{HTTP: address}
		if n := len(f.CommandConfig); n > 0 {
			site.CommandConfig = f.CommandConfig[min(i, n-1)]
		}
		sources = append(sources, func(ctx context.Context, q audit.Query) (audit.Evidence, error) {
			ctx, cancel := context.WithTimeout(ctx, f.Timeout)
			defer cancel()
			return site.evidence(ctx, q)
		})
	}
	return sources, nil
}

func (a httpAddress) evidence(ctx context.Context, q audit.Query) (e audit.Evidence, err error) {
	query, err := json.Marshal(q)
	if err != nil {
		return e, err
	}
	resp, err := a.send(ctx, http.MethodPost, "/v1/audit/evidence", bytes.NewReader(query))
	if err != nil {
		return e, err
	}
	defer func() { _ = resp.Body.Close() }()
	switch resp.StatusCode {
	case http.StatusOK:
		if err := json.NewDecoder(resp.Body).Decode(&e); err != nil || e.Site == "" {
			return e, errors.Join(fmt.Errorf("--http %s did not answer with audit evidence: check the address", a.HTTP), err)
		}
		return e, nil
	case http.StatusNotFound:
		return e, fmt.Errorf("--http %s does not serve audits: upgrade it, or use --data-dir on its machine", a.HTTP)
	default:
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
		return e, fmt.Errorf("--http %s: %s: %s", a.HTTP, resp.Status, printable(strings.TrimSpace(string(text))))
	}
}

// runAudit prints the result of an audit, and turns any verdict but a good one into exit code 2.
func runAudit[R interface{ Summary() audit.Outcome }](cli *kong.Context, f *auditFlags, q audit.Query,
	ask func(context.Context, []audit.Source, audit.Query) (R, error), show func(*auditText, R)) error {
	sources, err := f.remoteSites()
	if err != nil {
		return err
	}
	sites, err := f.localSites()
	if err != nil {
		return err
	}
	for _, site := range sites {
		defer site.Close()
		sources = append(sources, site.Ask)
	}
	stop := f.showProgress(cli.Stderr)
	result, err := ask(context.Background(), sources, q)
	stop()
	if err != nil {
		return err
	}
	outcome := result.Summary()
	if f.JSON {
		err = printJSON(cli.Stdout, result)
	} else {
		var text auditText
		show(&text, result)
		for _, problem := range outcome.Problems {
			text.line("Problem: %s", problem)
		}
		_, err = text.WriteTo(cli.Stdout)
	}
	if err == nil && !outcome.Verdict.Good() {
		return fmt.Errorf("audit %w: %s", errUnwanted, outcome.Verdict)
	}
	return err
}
