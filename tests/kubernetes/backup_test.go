package kubernetes

import (
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
)

// mountedSecret returns the name of the Secret that a pod has at a path.
func mountedSecret(pod core.PodSpec, path string) string {
	for _, m := range pod.Containers[0].VolumeMounts {
		for _, v := range pod.Volumes {
			if m.MountPath == path && v.Name == m.Name && v.Secret != nil {
				return v.Secret.SecretName
			}
		}
	}
	return ""
}

// All pods reach the bucket without a claim, and only those that read get the private key.
func TestBackupInS3(t *testing.T) {
	all := objects(t, parse(t, `{restore: {file: continuous, flags: [--until=7]}, backup: {schedule: '@daily', follow: true, followFlags: [--keep-bases=30],
verifySchedule: '@daily', url: 's3://b/p/', s3Secret: s3, s3CA: ca, serviceAccount: account, encryptTo: [age1a, age1b], identity: key}}`))
	cron := func(name string) core.PodSpec {
		return find[*batch.CronJob](t, all, name).Spec.JobTemplate.Spec.Template.Spec
	}
	job := func(name string) core.PodSpec { return find[*batch.Job](t, all, name).Spec.Template.Spec }
	follow := find[*apps.Deployment](t, all, "kvorum-follow").Spec.Template.Spec
	for want, pod := range map[string]core.PodSpec{
		"save s3://b/p/$(JOB).backup --encrypt-to=age1a --encrypt-to=age1b":                                                       cron("kvorum-backup"),
		"save s3://b/p/continuous --encrypt-to=age1a --encrypt-to=age1b --follow --base-every=24h --keep-bases=7 --keep-bases=30": follow,
		"verify s3://b/p/continuous": cron("kvorum-drill"),
		"restore s3://b/p/continuous --dry-run --name=verify --data-dir=/tmp --identity=/run/kvorum/identity/key --until=7": job("kvorum-verify"),
		"restore s3://b/p/continuous --name=kvorum-0": job("kvorum-restore"),
	} {
		c, reads := pod.Containers[0], !strings.HasPrefix(want, "save")
		checkPod(t, want, pod, func(name string) bool {
			return slices.Contains([]string{"account", "ca", "kvorum", "data-kvorum-0"}, name) || name == "key" && reads
		})
		if args := strings.Join(c.Args, " "); !strings.Contains(args, want) || strings.Contains(args, "--identity=/run/kvorum/identity/key") != reads {
			t.Errorf("the arguments are %s, want %s", args, want)
		}
		if !slices.Contains(c.Env, core.EnvVar{Name: "AWS_CA_BUNDLE", Value: "/run/kvorum/s3/ca.crt"}) || mountedSecret(pod, "/run/kvorum/s3") != "ca" {
			t.Errorf("%s lacks the CA: %v, %v", want, c.Env, c.VolumeMounts)
		}
		if follows := strings.Contains(want, "--follow"); follows != (c.ReadinessProbe != nil) || follows != slices.Contains(c.Args, "--metrics-listen=0.0.0.0:9100") {
			t.Errorf("%s has the probe %v and the arguments %v", want, c.ReadinessProbe, c.Args)
		}
		if pod.ServiceAccountName != "account" || len(c.EnvFrom) != 1 || c.EnvFrom[0].SecretRef.Name != "s3" {
			t.Errorf("%s has the account %q and the variables %v", want, pod.ServiceAccountName, c.EnvFrom)
		}
	}
	for want, values := range map[string]string{
		"backup.identity": "{restore: {file: f}, backup: {url: 's3://b', encryptTo: [age1a]}}",
		"backup.follow":   "{backup: {url: 's3://b', verifySchedule: '@daily'}}",
		"encryptTo":       "{backup: {encryptTo: [AGE-SECRET-KEY-1]}}",
	} {
		if _, err := renderChart(load(t), parse(t, values), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", values, err)
		}
	}
}
