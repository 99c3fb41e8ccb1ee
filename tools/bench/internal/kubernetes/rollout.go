package kubernetes

import (
	"fmt"
	"net/http"
	"slices"
)

const (
	podsPath        = "/api/v1/namespaces/default/pods"
	deploymentsPath = "/apis/apps/v1/namespaces/default/deployments"
	oldImage        = "example.invalid/web:1"
	newImage        = "example.invalid/web:2"
)

// pod has the fields of a Pod that the benchmark reads.
type pod struct {
	Metadata struct{ Name, DeletionTimestamp string }
	Spec     struct{ Containers []struct{ Image string } }
	Status   struct{ Conditions []condition }
}

type condition struct{ Type, Status string }

func (p pod) image() string {
	if len(p.Spec.Containers) == 0 {
		return ""
	}
	return p.Spec.Containers[0].Image
}

// createAndRoll is the workload.
func (r *run) createAndRoll(api *apiClient, k *kubelets) error {
	err := api.call(r.ctx, http.MethodPost, deploymentsPath, fmt.Sprintf(`{"metadata": {"name": "web"}, "spec": {"replicas": %d,
		"selector": {"matchLabels": {"app": "web"}}, "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": %q,
			"ports": [{"containerPort": 8080}], "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}}}]}}}}`, r.pods, oldImage), nil)
	if err != nil {
		return err
	}
	if err := r.await("the first rollout", func() error { return r.checkRollout(api, oldImage) }); err != nil {
		return err
	}
	err = api.call(r.ctx, http.MethodPatch, deploymentsPath+"/web", fmt.Sprintf(`{"spec": {"template": {"spec": {"containers": [{"name": "web", "image": %q}]}}}}`, newImage), nil)
	if err != nil {
		return err
	}
	return r.await("the second rollout", func() error {
		if stopped := k.stopped.Load(); stopped < int64(r.pods) {
			return fmt.Errorf("%d of %d old pods are deleted", stopped, r.pods)
		}
		return r.checkRollout(api, newImage)
	})
}

// checkRollout passes if the Deployment reports a complete rollout, and its pods confirm that.
func (r *run) checkRollout(api *apiClient, image string) error {
	var d struct {
		Metadata struct{ Generation int }
		Status   struct{ ObservedGeneration, Replicas, UpdatedReplicas, AvailableReplicas int }
	}
	// With a resource version, the API server answers from its cache, so polling adds no load to the store.
	if err := api.call(r.ctx, http.MethodGet, deploymentsPath+"/web?resourceVersion=0", "", &d); err != nil {
		return err
	}
	if s := d.Status; s.ObservedGeneration != d.Metadata.Generation || s.Replicas != r.pods || s.UpdatedReplicas != r.pods || s.AvailableReplicas != r.pods {
		return fmt.Errorf("generation %d of the Deployment has the status %+v", d.Metadata.Generation, s)
	}
	var list struct{ Items []pod }
	if err := api.call(r.ctx, http.MethodGet, podsPath, "", &list); err != nil {
		return err
	}
	return checkPods(list.Items, r.pods, image)
}

func checkPods(pods []pod, want int, image string) error {
	if len(pods) != want {
		return fmt.Errorf("there are %d pods, not %d", len(pods), want)
	}
	for _, p := range pods {
		if p.image() != image || p.Metadata.DeletionTimestamp != "" || !slices.Contains(p.Status.Conditions, condition{"Ready", "True"}) {
			return fmt.Errorf("a pod is not ready with the image %s: %+v", image, p)
		}
	}
	return nil
}
