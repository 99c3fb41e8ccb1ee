# A tag such as v1.2.3 pushes the image, and drafts a release: see docs/internals/releasing.md.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

env:
  HELM_VERSION: v4.3.3
  KUBERNETES_VERSION: v1.34.3

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/go
      - uses: ./.github/actions/languages
      - uses: ./.github/actions/java
      - uses: ./.github/actions/rust
      - uses: azure/setup-helm@v5
        with:
          version: ${{ env.HELM_VERSION }}
      - name: Install a control plane, without which the release checks fail
        run: |
          mkdir "$RUNNER_TEMP/control-plane"
          cd "$RUNNER_TEMP/control-plane"
          for program in kube-apiserver kube-controller-manager kube-scheduler kubectl; do
            url=https://dl.k8s.io/release/$KUBERNETES_VERSION/bin/linux/amd64/$program
            curl --fail --silent --show-error --location --retry 3 --remote-name-all "$url" "$url.sha256"
            echo "$(cat "$program.sha256")  $program" | sha256sum --check
            chmod +x "$program"
          done
          echo "KVORUM_CONTROL_PLANE=$PWD" >>"$GITHUB_ENV"
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run test-release
      - if: failure()
        uses: ./.github/actions/evidence

  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: write # the release
      packages: write # the image
      id-token: write # to sign the provenance
      attestations: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/go
      - uses: ./.github/actions/languages
      - uses: azure/setup-helm@v5
        with:
          version: ${{ env.HELM_VERSION }}
      - uses: anchore/sbom-action/download-syft@v0
      - uses: docker/setup-buildx-action@v4
      - name: Name the image
        run: echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}" >>"$GITHUB_ENV"
      - run: make release TAG="$GITHUB_REF_NAME" IMAGE="$IMAGE"
      - uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: dist/SHA256SUMS
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: make image IMAGE="$IMAGE" FLAGS=--push
      - name: Draft the release
        run: >
          gh release create "$GITHUB_REF_NAME" dist/* --draft --verify-tag --title "Kvorum ${GITHUB_REF_NAME#v}"
          --notes "Read [the changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md) before you upgrade. The image is $IMAGE."
        env:
          GH_TOKEN: ${{ github.token }}
