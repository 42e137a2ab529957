package httpauth

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// SameOrigin refuses requests that a web page of another origin made, directly or by DNS rebinding.
func (g *Guard) SameOrigin(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("X-Frame-Options", "DENY")
		var why string
		switch host := (&url.URL{Host: r.Host}).Hostname(); {
		case crossOrigin(r):
			why = "cross-origin requests are not allowed"
		// A rebound name gets neither a valid certificate nor the browser's credentials, so only open listeners are at risk.
		case g.Open() && !g.knowsHost(host) && (g.StrictHosts || fromBrowser(r)):
			why = fmt.Sprintf("unknown host name %.255q: connect by IP address, or allow the name with clusterd --http-host", host)
		default:
			next.ServeHTTP(w, r)
			return
		}
		g.warn(r, why)
		http.Error(w, why, http.StatusForbidden)
	})
}

// crossOrigin is stricter than http.CrossOriginProtection, which lets every GET pass. Following a link is allowed:
// the linking page cannot read the response.
func crossOrigin(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin", "none":
		return false
	case "":
		origin := r.Header.Get("Origin")
		u, err := url.Parse(origin)
		return origin != "" && (err != nil || !strings.EqualFold(u.Host, r.Host))
	default:
		return r.Method != http.MethodGet || r.Header.Get("Sec-Fetch-Dest") != "document"
	}
}

// knowsHost accepts configured names, and those that nobody can register in public DNS.
func (g *Guard) knowsHost(host string) bool {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	_, err := netip.ParseAddr(host)
	return err == nil || host == "" || host == "localhost" || strings.HasSuffix(host, ".localhost") || strings.HasSuffix(host, ".internal") ||
		slices.ContainsFunc(g.Hosts, func(known string) bool { return strings.EqualFold(strings.TrimSuffix(known, "."), host) })
}

// fromBrowser cannot rely on Sec-Fetch headers, which browsers omit for http:// sites.
func fromBrowser(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "Mozilla/") ||
		slices.ContainsFunc([]string{"Accept-Language", "Origin", "Referer", "Sec-Fetch-Site"}, func(name string) bool { return r.Header[name] != nil })
}
