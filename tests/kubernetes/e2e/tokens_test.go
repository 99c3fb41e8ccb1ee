package e2e

import "fmt"

// tokenPod has the service account "web", and puts a key with a token for an audience. Its name is that audience.
const tokenPod = `apiVersion: v1
kind: Pod
metadata: {name: %[1]s}
spec:
  serviceAccountName: web
  restartPolicy: OnFailure
  securityContext: {runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: web
      image: kvorum:dev
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      command: [/kvorum, --server=tls://kvorum.default.svc:4222, --ca-file=/ca/ca.crt, --token-file=/token/token, put, /shop/%[1]s, written]
      volumeMounts: [{name: ca, mountPath: /ca}, {name: token, mountPath: /token}]
  volumes:
    - name: ca
      secret: {secretName: kvorum-tls, items: [{key: ca.crt, path: ca.crt}]}
    - name: token
      projected: {sources: [serviceAccountToken: {audience: %[1]s, path: token}]}
`

// logInWithTokens follows the guide's section about tokens. The nodes get the keys from the API server.
func logInWithTokens(sh *shell, k *kubelet) {
	sh.t.Helper()
	for _, audience := range []string{"kvorum", "elsewhere"} {
		sh.run("kubectl create -f " + write(sh.t, fmt.Sprintf(tokenPod, audience)))
	}
	sh.run("kubectl wait --for=jsonpath={.status.phase}=Succeeded pod/kvorum --timeout=5m")
	k.awaitLog("elsewhere", "login_failed")
	sh.run("kubectl delete pod kvorum elsewhere")
	sh.expect("kubectl exec kvorum-0 -- kvorum list /shop/ --keys", "/shop/kvorum")
}
