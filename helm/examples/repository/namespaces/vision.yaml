# Enables a team's namespace: the cluster selects the label, and the RoleBinding lets the operator write the Secrets of its users.
apiVersion: v1
kind: Namespace
metadata:
  name: vision
  labels: { openlake.dev/tenant: "true" }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: openlake-openlake-operator-tenant, namespace: vision }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: openlake-openlake-operator-tenant }
subjects:
  - { kind: ServiceAccount, name: openlake-operator, namespace: openlake }
