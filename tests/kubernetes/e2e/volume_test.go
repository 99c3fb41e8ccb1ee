package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	authentication "k8s.io/api/authentication/v1"
	core "k8s.io/api/core/v1"
)

// volume returns the directory of a volume, which belongs to the pod's fsGroup.
func (k *kubelet) volume(p *pod, v core.Volume) (string, error) {
	dir, group := filepath.Join(p.dir, "volumes", v.Name), int(*p.Spec.SecurityContext.FSGroup)
	if v.PersistentVolumeClaim != nil {
		var claim core.PersistentVolumeClaim
		path := k.path("persistentvolumeclaims/" + v.PersistentVolumeClaim.ClaimName)
		bound := map[string]any{"status": core.PersistentVolumeClaimStatus{Phase: core.ClaimBound}}
		if err := k.call(p.deleted, http.MethodPatch, path+"/status", bound, &claim); err != nil {
			return "", err
		}
		if claim.DeletionTimestamp != nil {
			return "", fmt.Errorf("the claim %s is being deleted", claim.Name)
		}
		dir = filepath.Join(k.files, string(claim.UID))
	}
	if v.PersistentVolumeClaim != nil || v.EmptyDir != nil {
		return dir, errors.Join(os.MkdirAll(dir, 0o755), os.Chown(dir, 0, group), os.Chmod(dir, 0o770))
	}
	files, err := k.content(p, v)
	if err != nil {
		return "", err
	}
	return dir, writeFiles(dir, files, 0o440, group)
}

// content returns the files of a volume that Kubernetes fills.
func (k *kubelet) content(p *pod, v core.Volume) (map[string][]byte, error) {
	files := map[string][]byte{}
	switch {
	case v.Secret != nil:
		var secret core.Secret
		if err := k.call(p.deleted, http.MethodGet, k.path("secrets/"+v.Secret.SecretName), nil, &secret); err != nil || len(v.Secret.Items) == 0 {
			return secret.Data, err
		}
		for _, item := range v.Secret.Items {
			files[item.Path] = secret.Data[item.Key]
		}
	case v.ConfigMap != nil:
		var config core.ConfigMap
		if err := k.call(p.deleted, http.MethodGet, k.path("configmaps/"+v.ConfigMap.Name), nil, &config); err != nil {
			return nil, err
		}
		for name, text := range config.Data {
			files[name] = []byte(text)
		}
	case v.Projected != nil && v.Projected.Sources[0].ServiceAccountToken != nil:
		source := v.Projected.Sources[0].ServiceAccountToken
		token := authentication.TokenRequest{Spec: authentication.TokenRequestSpec{
			ExpirationSeconds: source.ExpirationSeconds, BoundObjectRef: &authentication.BoundObjectReference{Kind: "Pod", APIVersion: "v1", Name: p.Name, UID: p.UID},
		}}
		if source.Audience != "" {
			token.Spec.Audiences = []string{source.Audience}
		}
		if err := k.call(p.deleted, http.MethodPost, k.path("serviceaccounts/"+p.Spec.ServiceAccountName+"/token"), token, &token); err != nil {
			return nil, err
		}
		files[source.Path], files["namespace"], files["ca.crt"] = []byte(token.Status.Token), []byte(k.namespace), k.ca
	default:
		return nil, fmt.Errorf("the volume %s has an unsupported type", v.Name)
	}
	return files, nil
}

func writeFiles(dir string, files map[string][]byte, mode os.FileMode, group int) error {
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, mode), os.Chown(path, 0, group)); err != nil {
			return err
		}
	}
	return nil
}
