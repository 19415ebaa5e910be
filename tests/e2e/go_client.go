// Takes a volume through its life with the generated client, and then reads every listed route.
//
// Arguments: the server's URL, an API token, a brick, a JSON file that maps the name of each
// method to call to the values of its path, and the file of the pool's CA.
package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"reflect"

	api "github.com/GIT_USER_ID/GIT_REPO_ID"
)

// later adds a field to every object that has a name, as a later release may.
type later struct{ http.RoundTripper }

func extended(value any) any {
	switch typed := value.(type) {
	case []any:
		for index := range typed {
			typed[index] = extended(typed[index])
		}
	case map[string]any:
		for key := range typed {
			typed[key] = extended(typed[key])
		}
		if _, named := typed["name"].(string); named {
			typed["of-a-later-release"] = "text"
		}
	}
	return value
}

func (transport later) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := transport.RoundTripper.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	body, _ := io.ReadAll(response.Body)
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	var value any
	if decoder.Decode(&value) == nil {
		body, _ = json.Marshal(extended(value))
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

// report prints the status of a call, and the error if the client could not read the reply.
func report(name string, response *http.Response, err error) {
	status, why := 0, ""
	if response != nil {
		status = response.StatusCode
	}
	if err != nil && (response == nil || status < 300 || !bytes.HasPrefix([]byte(err.Error()), []byte(response.Status))) {
		why = err.Error()
	}
	line, _ := json.Marshal([]any{name, status, why})
	fmt.Println(string(line))
}

func execute(name string, request any) {
	results := reflect.ValueOf(request).MethodByName("Execute").Call(nil)
	err, _ := results[len(results)-1].Interface().(error)
	report(name, results[len(results)-2].Interface().(*http.Response), err)
}

func main() {
	configuration := api.NewConfiguration()
	configuration.Servers = api.ServerConfigurations{{URL: os.Args[1]}}
	authority, _ := os.ReadFile(os.Args[5])
	configuration.HTTPClient = &http.Client{Transport: later{&http.Transport{TLSClientConfig: trusting(authority)}}}
	client := api.NewAPIClient(configuration).DefaultAPI
	ctx := context.WithValue(context.Background(), api.ContextAccessToken, os.Args[2])

	create := api.VolumeCreate{}
	// The type of the list's items depends on the generator's release.
	bricks, _ := json.Marshal([]string{os.Args[3]})
	if err := json.Unmarshal(bricks, &create.Bricks); err != nil {
		panic(err)
	}
	create.SetName("made")
	create.SetForce(true)
	execute("dry run", client.VolumeCreate(ctx).VolumeCreate(create).DryRun(true))
	execute("create", client.VolumeCreate(ctx).VolumeCreate(create))
	execute("start", client.VolumeStart(ctx, "made"))
	set := api.VolumeSet{}
	set.SetOptions(map[string]string{"performance.cache-size": "64MB"})
	execute("set", client.VolumeSet(ctx, "made").VolumeSet(set))
	execute("plan", client.VolumeRepairPlan(ctx, "data").RepairPlanRequest(api.RepairPlanRequest{}))

	var reads map[string][]string
	listed, _ := os.ReadFile(os.Args[4])
	if err := json.Unmarshal(listed, &reads); err != nil {
		panic(err)
	}
	for name, fields := range reads {
		arguments := []reflect.Value{reflect.ValueOf(ctx)}
		for _, field := range fields {
			arguments = append(arguments, reflect.ValueOf(field))
		}
		execute(name, reflect.ValueOf(client).MethodByName(name).Call(arguments)[0].Interface())
	}

	execute("stop", client.VolumeStop(ctx, "made"))
	execute("delete", client.VolumeDelete(ctx, "made"))
}

func trusting(authority []byte) *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return &tls.Config{RootCAs: roots}
}
