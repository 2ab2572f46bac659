{{- /* Helm would install a folder crds/ into every cluster, and never upgrade it. */}}
{{- if and (.Values.spawnOperator).enabled (.Values.spawnOperator).crds }}
{{- range $kind, $short := dict "ActorSystem" "as" "ActorHost" "ah" "Activator" "act" }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: {{ lower $kind }}s.spawn-eigr.io
  labels: {{- include "yr.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  group: spawn-eigr.io
  scope: Namespaced
  names: {kind: {{ $kind }}, plural: {{ lower $kind }}s, shortNames: [{{ $short }}], categories: [spawn]}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Ready, type: string, jsonPath: ".status.conditions[0].status"}
        - {name: Message, type: string, jsonPath: ".status.conditions[0].message"}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              description: As for Spawn. Unknown fields are kept, so that the operator can list them in status.ignored.
              type: object
              x-kubernetes-preserve-unknown-fields: true
            status:
              description: The condition Ready, and in ignored each field that has no effect, with the reason.
              type: object
              x-kubernetes-preserve-unknown-fields: true
              default:
                conditions:
                  - type: Ready
                    status: Unknown
                    reason: NoOperator
                    message: no operator has seen it; it must be in the namespace of a release of yr with spawnOperator.enabled
                    lastTransitionTime: "1970-01-01T00:00:00Z"
{{- end }}
{{- end }}
