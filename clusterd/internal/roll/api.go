package roll

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"
)

const serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount/"

// API is one namespace of a Kubernetes API server. client-go would double the size of clusterd for six requests.
type API struct {
	client         *http.Client
	url, namespace string
}

// InCluster connects as the service account of this pod.
func InCluster() (*API, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST is not set: this command runs in a pod; use the chart's roll.sh")
	}
	ca, noCA := os.ReadFile(serviceAccount + "ca.crt")
	namespace, noNamespace := os.ReadFile(serviceAccount + "namespace")
	if err := errors.Join(noCA, noNamespace); err != nil {
		return nil, fmt.Errorf("%w; mount the token of the chart's service account in this pod", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	return &API{client: client, url: "https://" + net.JoinHostPort(host, port), namespace: string(namespace)}, nil
}

// refusal is the Status object of a failed request.
type refusal struct {
	Code    int
	Message string
}

func (r *refusal) Error() string { return fmt.Sprintf("%s (HTTP %d)", r.Message, r.Code) }

// refusedWith returns the HTTP status of an error, or 0 if the server gave none.
func refusedWith(err error) int {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.Code
	}
	return 0
}

func (a *API) core(resource string) string {
	return "/api/v1/namespaces/" + a.namespace + "/" + resource
}

func (a *API) statefulSet(name string) string {
	return "/apis/apps/v1/namespaces/" + a.namespace + "/statefulsets/" + name
}

func request[T any](ctx context.Context, a *API, method, path, body string) (result T, err error) {
	r, err := http.NewRequestWithContext(ctx, method, a.url+path, bytes.NewBufferString(body))
	if err != nil {
		return result, err
	}
	token, err := os.ReadFile(serviceAccount + "token") // the kubelet renews it
	if err != nil {
		return result, err
	}
	r.Header.Set("Authorization", "Bearer "+string(token))
	if r.Header.Set("Content-Type", "application/json"); method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := a.client.Do(r)
	if err != nil {
		return result, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode >= http.StatusMultipleChoices {
		status := &refusal{Code: response.StatusCode, Message: method + " " + path + " failed"}
		_ = json.NewDecoder(response.Body).Decode(status) // a proxy may send something else
		return result, status
	}
	return result, json.NewDecoder(response.Body).Decode(&result)
}

type metadata struct {
	Name, UID, ResourceVersion string
	Generation                 int64
	DeletionTimestamp          *time.Time
	Labels, Annotations        map[string]string
}

type statefulSet struct {
	Metadata metadata
	Spec     struct{ Replicas int }
	Status   struct {
		ObservedGeneration int64
		UpdateRevision     string
		AvailableReplicas  int
	}
}

// settings is a Secret or a ConfigMap.
type settings struct {
	Metadata metadata
	Data     map[string]string
}

type pod struct {
	Metadata metadata
	Status   struct {
		Conditions                               []condition
		InitContainerStatuses, ContainerStatuses []container
	}
}

type condition struct {
	Type, Status, Message string
	LastTransitionTime    time.Time
}

type container struct {
	Name             string
	RestartCount     int
	State, LastState containerState
}

type containerState struct{ Waiting, Running, Terminated *stateDetail }

type stateDetail struct {
	Reason, Message string
	StartedAt       time.Time
}
