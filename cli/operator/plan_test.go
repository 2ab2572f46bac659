package operator

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"yr/pkg/kube"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// templates has the parts of the chart's templates that the translation changes. test/kubernetes uses the real ones.
const templates = `
host:
  selector: {matchLabels: {release: shop}}
  template:
    metadata: {labels: {release: shop}}
    spec:
      terminationGracePeriodSeconds: 110
      volumes: [{name: data, emptyDir: {}}]
      initContainers: [{name: yr, args: [start, '--set=values.log_level = "INFO"', '--set=values.actors.ports="9001:8091"']}]
      containers:
        - {name: host, env: [{name: SERVER_PORT, value: "8091"}], volumeMounts: [{name: host-tmp, mountPath: /tmp}]}
call:
  spec: {containers: [{name: yr, args: [actors, call]}]}
`

// decode reads YAML as if it had come from the API server.
func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	var generic any
	require.NoError(t, yaml.Unmarshal([]byte(text), &generic))
	encoded, err := json.Marshal(generic)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(encoded, &value))
	return value
}

// planOf translates a resource named orders. The annotations are pairs of a name without its prefix and a value.
func planOf(t *testing.T, k kind, spec string, annotations ...string) plan {
	t.Helper()
	r := resource{Spec: decode[kube.Object](t, spec)}
	r.Metadata = kube.Metadata{Name: "orders", UID: "u", Annotations: map[string]string{"example.com/team": "a"}}
	for i := 0; i < len(annotations); i += 2 {
		r.Metadata.Annotations[annotationPrefix+annotations[i]] = annotations[i+1]
	}
	return translate(k, &r, decode[Templates](t, templates))
}

func assertYAML(t *testing.T, want string, got any) {
	t.Helper()
	assert.Equal(t, decode[any](t, want), clone(got))
}

func ignoredPaths(p plan) (paths []string) {
	for _, field := range p.ignored {
		paths = append(paths, field.Field)
	}
	return paths
}

// amqp returns the spec of an Activator with one sink.
func amqp(settings, actorID string) string {
	return `{activator: {type: AMQP, settings: {host: broker, ` + settings + `}},
		bindings: [{name: paid, source: {queue: q}, sinks: [{name: s, to: {actor: {action: pay, actorId: ` + actorID + `}}}]}]}`
}

func TestAHostFillsInTheChartsPod(t *testing.T) {
	p := planOf(t, actorHosts, `
replicas: 3
terminationGracePeriodSeconds: 200
topology: {nodeSelector: {disk: ssd}, tolerations: [{key: k}], affinity: {nodeAffinity: {}}}
volumes: [{name: data, configMap: {name: c}}]
host:
  image: orders:4
  sdk: java
  pullSecretRef: registry
  env: [{name: POD_NAME, value: mine}]
  ports: [{name: web, containerPort: 80}, {containerPort: 53, protocol: UDP}]
  volumeMounts: [{name: data, mountPath: /tmp}]`,
		"actor-system", "shop", "app-port", "7000", "sidecar-http-port", "7001", "sidecar-logger-level", "warning")
	require.NoError(t, p.err)
	assert.Empty(t, p.ignored)
	require.Len(t, p.objects, 2)
	assertYAML(t, `
replicas: 3
selector: {matchLabels: {release: shop, app: orders}}
template:
  metadata: {labels: {release: shop, app: orders, actor-system: shop, yr.owner: u}}
  spec:
    terminationGracePeriodSeconds: 200
    nodeSelector: {disk: ssd}
    tolerations: [{key: k}]
    affinity: {nodeAffinity: {}}
    imagePullSecrets: [{name: registry}]
    volumes: [{name: data, emptyDir: {}}, {name: spec-data, configMap: {name: c}}]
    initContainers: [{name: yr, args: [start, '--set=values.actors.ports="7001:7000"', '--set=values.log_level="WARN"']}]
    containers:
      - name: host
        image: orders:4
        command: null
        resources: {requests: {cpu: 100m, memory: 80Mi}}
        ports: [{name: web, containerPort: 80}, {containerPort: 53, protocol: UDP}]
        volumeMounts: [{name: spec-data, mountPath: /tmp}]
        env:
          - {name: PROXY_HTTP_PORT, value: "7001"}
          - {name: SPAWN_PROXY_PORT, value: "7001"}
          - {name: USER_FUNCTION_PORT, value: "7000"}
          - {name: SERVER_PORT, value: "7000"}
          - {name: PROXY_ACTOR_SYSTEM_NAME, value: shop}
          - {name: SPAWN_ACTOR_SYSTEM, value: shop}
          - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          - {name: POD_NAME, value: mine}`, p.objects[0].spec)
	assertYAML(t, `
selector: {release: shop, app: orders}
ports: [{name: web, port: 80, protocol: TCP}, {name: port-1, port: 53, protocol: UDP}]`, p.objects[1].spec)
}

func TestTheNumberOfPods(t *testing.T) {
	for _, row := range []struct {
		name, fields string
		replicas     int
		autoscaled   bool
	}{
		{"one by default", "", 1, false},
		{"none", "replicas: 0", 0, false},
		{"an autoscaler begins at its min", "autoscaler: {min: 2, max: 5}", 2, true},
		{"an autoscaler limits the replicas", "replicas: 9, autoscaler: {max: 5}", 5, true},
		{"an autoscaler without a max stays at its min", "autoscaler: {min: 3}", 3, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			p := planOf(t, actorHosts, "{host: {image: i}, "+row.fields+"}")
			require.NoError(t, p.err)
			assert.Equal(t, row.replicas, p.objects[0].spec["replicas"])
			assert.Equal(t, row.autoscaled, p.objects[0].autoscaled)
			assert.Equal(t, row.autoscaled, p.objects[len(p.objects)-1].kind == autoscalers)
		})
	}
}

func TestEveryFieldWithoutEffectIsReportedWithoutItsValue(t *testing.T) {
	for _, row := range []struct {
		name        string
		kind        kind
		spec        string
		annotations []string
		want        string
	}{
		{"an empty system", actorSystems, "{}", nil, ""},
		{"a system", actorSystems, "{statestore: {type: Postgres}, cluster: {cookie: hidden}}", nil,
			"spec.statestore spec.cluster"},
		{"misspelt fields", actorHosts, "{replica: 2, host: {image: i, more: [{a: hidden}, false], none: null}}", nil,
			"spec.host.more[0].a spec.host.more[1] spec.replica"},
		{"annotations", actorHosts, "{host: {image: i}}", []string{"sidecar-mode", "hidden", "sidecar-logger-level", "loud"},
			"metadata.annotations.spawn-eigr.io/sidecar-logger-level metadata.annotations.spawn-eigr.io/sidecar-mode"},
		{"task actors and access lists", actorHosts, "{host: {image: i, taskActors: [{actorName: a}], configuration: {a: b}}}", nil,
			"spec.host.taskActors spec.host.configuration"},
		{"a grace period that would lose states", actorHosts, "{terminationGracePeriodSeconds: 5, host: {image: i}}", nil,
			"spec.terminationGracePeriodSeconds"},
		{"an autoscaler without a max", actorHosts, "{autoscaler: {min: 2}, host: {image: i}}", nil, "spec.autoscaler"},
		{"a second affinity", actorHosts, "{affinity: {a: b}, host: {image: i, affinity: {c: d}}}", nil, "spec.host.affinity.c"},
		{"a system from a header", activators, amqp("producerConcurrency: 1", "{name: joe, systemFrom: {a: b}}"), nil,
			"spec.activator.settings.producerConcurrency spec.bindings[0].sinks[0].to.actor.actorId.systemFrom"},
	} {
		t.Run(row.name, func(t *testing.T) {
			p := planOf(t, row.kind, row.spec, row.annotations...)
			require.NoError(t, p.err)
			assert.Equal(t, row.want, strings.Join(ignoredPaths(p), " "))
			for _, field := range p.ignored {
				assert.NotContains(t, field.Reason, "hidden")
			}
		})
	}
}

func TestAResourceThatCannotWorkMakesNothing(t *testing.T) {
	const cron = "{activator: {type: Cron}, bindings: {sinks: [{actor: a, action: b, binding: [{name: s}]}], sources: "
	for _, row := range []struct {
		kind       kind
		spec, want string
	}{
		{actorHosts, "null", "spec.host.image is missing"},
		{actorHosts, "{host: [a]}", "spec.host must be an object"},
		{actorHosts, "{host: {image: i, embedded: true}}", "spec.host.embedded is true"},
		{actorHosts, "{host: {image: i}, replicas: many}", "spec.replicas must be a whole number"},
		{actorHosts, "{host: {image: i, env: {A: b}}}", "spec.host.env must be a list of objects"},
		{actorHosts, "{host: {image: i}, volumes: [null]}", "spec.volumes has an entry without a name"},
		{actorHosts, "{host: {image: i}, autoscaler: {min: 3, max: 2}}", "spec.autoscaler.max must be at least 3"},
		{activators, "{activator: {type: gRPC}}", "spec.activator.type must be AMQP, Kafka or Cron"},
		{activators, "{activator: {type: AMQP, settings: {host: h}}}", "spec.bindings must be a list"},
		{activators, amqp("", "{}"), "actorId.name is missing"},
		{activators, amqp("", "{parent: p, nameFrom: {prefixWith: a, strategy: {value: v}}}"),
			"nameFrom.prefixWith is not supported"},
		{activators, cron + "[{name: other, expr: e}]}}", `binding[0].name is "s", which is not the name of a source`},
		{activators, cron + "[{name: s, expr: e}, {name: s, expr: e}]}}", `sources[1].name is "s", as is that of an earlier`},
	} {
		t.Run(row.want, func(t *testing.T) {
			p := planOf(t, row.kind, row.spec)
			require.ErrorIs(t, p.err, yr.ParamInvalid)
			assert.ErrorContains(t, p.err, row.want)
			assert.Empty(t, p.objects)
			assert.Empty(t, p.triggers)
		})
	}
	assert.ErrorContains(t, planOf(t, actorHosts, "{host: {image: i}}", "app-port", `1" `).err, "app-port must be a port")
}

func TestEachScheduleCallsTheSinksThatAreBoundToIt(t *testing.T) {
	p := planOf(t, activators, `
activator: {type: Cron}
bindings:
  sources: [{name: hourly, expr: "0 * * * *"}, {name: daily, expr: "0 3 * * *"}, {name: unused, expr: "0 0 1 1 *"}]
  sinks:
    - {name: a, actor: till, action: count, binding: [{name: hourly}, {name: daily}]}
    - {name: b, actor: $(YR_TOKEN), action: --help, system: other, binding: [{name: daily}]}`, "actor-system", "shop")
	require.NoError(t, p.err)
	assert.Equal(t, []string{"spec.bindings.sources[2].expr"}, ignoredPaths(p))
	require.Len(t, p.objects, 2)
	assert.Equal(t, "orders-daily", p.objects[1].name)
	assertYAML(t, `
schedule: 0 3 * * *
jobTemplate:
  spec:
    activeDeadlineSeconds: 600
    template:
      metadata: {labels: {yr.owner: u}}
      spec:
        containers:
          - name: sink-0
            args: [actors, call, --stored, --key=$(JOB_NAME)-sink-0, --, shop/till, count]
            env: &env [{name: JOB_NAME, valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/job-name']"}}}]
          - name: sink-1
            args: [actors, call, --stored, --key=$(JOB_NAME)-sink-1, --, other/$$(YR_TOKEN), --help]
            env: *env`, p.objects[1].spec)
}

func TestABindingBecomesATrigger(t *testing.T) {
	const queue = `{rabbitmq: "amqp://broker:5672", queue: q, decode: cloudevent, `
	for _, row := range []struct{ name, spec, want string }{
		{"a named actor", amqp("backpressure: {prefetchCount: 7}", "{name: joe, system: shop}"),
			queue + "prefetch: 7, sinks: [{system: shop, actor: joe, method: pay}]}"},
		{"an unnamed actor", amqp("processorConcurrency: 5, backpressure: {maxDemand: 2}", "{parent: cart, name: ada}"),
			queue + "prefetch: 10, sinks: [{system: spawn-system, actor: cart, name: ada, method: pay}]}"},
		{"a name from a header", amqp("", "{parent: cart, nameFrom: {type: metadata, strategy: {value: user_id}}}"),
			queue + "sinks: [{system: spawn-system, actor: cart, name_header: user_id, method: pay}]}"},
		{"TLS", amqp("tls: true", "{name: joe}"),
			`{rabbitmq: "amqps://broker:5671", queue: q, decode: cloudevent,
			sinks: [{system: spawn-system, actor: joe, method: pay}]}`},
		{"a topic", strings.NewReplacer("AMQP", "Kafka", "queue", "topic").Replace(amqp("port: 19092", "{name: joe}")),
			`{kafka: "broker:19092", topic: q, decode: cloudevent, sinks: [{system: spawn-system, actor: joe, method: pay}]}`},
	} {
		t.Run(row.name, func(t *testing.T) {
			p := planOf(t, activators, row.spec)
			require.NoError(t, p.err)
			assert.Empty(t, p.ignored)
			require.Len(t, p.triggers, 1)
			assert.NoError(t, p.triggers[0].Check())
			p.triggers[0].Name = ""
			assertYAML(t, row.want, p.triggers[0].Trigger)
		})
	}
}

func TestATriggerOutlivesAMistakeInItsActivatorButNotItsBinding(t *testing.T) {
	valid, invalid := planOf(t, activators, amqp("", "{name: joe}")), planOf(t, activators, "{}")
	assert.True(t, isWanted(triggerName("orders", "paid"), map[string]plan{"orders": valid}))
	assert.True(t, isWanted(triggerName("orders", "paid"), map[string]plan{"orders": invalid}))
	assert.False(t, isWanted(triggerName("orders", "sent"), map[string]plan{"orders": valid}))
	assert.False(t, isWanted(triggerName("orders-eu", "paid"), map[string]plan{"orders": invalid}))
	assert.NoError(t, appspec.CheckTriggerName(triggerName(strings.Repeat("a", 253), strings.Repeat("b", 253))))
	assert.NotEqual(t, triggerName("a-b", "c"), triggerName("a", "b-c"))
}
