# Downloads a release, verifies its approval, and publishes it. See docs/how-to/verify-before-deploy.md.
#
# Copy this file to .gitlab-ci.yml in a SEPARATE project that builds nothing and has few maintainers. Anyone who can edit
# this pipeline can remove the check and read RELEASE_TOKEN. In the same pipeline as a build, the build could also set
# this job's variables. To publish widget 1.0, create the protected tag v1.0 in the separate project.
publish:
  # Build this image yourself. It contains bash, curl, and in /opt/quorumseal the output of deploy/github-action/build and trust.json.
  image: registry.acme.example/release-tools@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  rules:
    - if: $CI_COMMIT_TAG =~ /^v/
  environment: release
  cache: []
  variables:
    GIT_STRATEGY: empty
    PRODUCT: widget
    FILES: widget.tar.gz # List all files of the release, separated by spaces.
    PUBLISHED: https://releases.acme.example/bundles # Your coordinator's bundles and status.json are served here.
    WAIT: "50" # Wait this many minutes for the approval. After a later approval, run the job again.
  script: # Tokens go to curl's standard input, because other processes on the runner can read its arguments.
    - |
      build=$CI_API_V4_URL/projects/acme%2Fwidget/jobs/artifacts/$CI_COMMIT_TAG/raw/dist
      for name in $FILES; do
        # GitLab can redirect to its object storage. With --location, curl would send the token there too.
        redirect=$(curl --header @- --fail --silent --show-error --create-dirs --write-out '%{redirect_url}' \
          --output "dist/$name" "$build/$name?job=release-build" <<<"JOB-TOKEN: $CI_JOB_TOKEN")
        if [ -n "$redirect" ]; then
          curl --config - --fail --silent --show-error --globoff --location --proto =http,https \
            --output "dist/$name" <<<"url = \"$redirect\""
        fi
      done
    - mkdir approval
    - VERSION=$CI_COMMIT_TAG ARTIFACTS=dist ALLOW_BREAK_GLASS=false bash /opt/quorumseal/verify.sh approval
    - |
      registry=$CI_API_V4_URL/projects/acme%2Freleases/packages/generic/$PRODUCT/${CI_COMMIT_TAG#v}
      for file in dist/* approval/*.quorumseal.json; do
        name=$(basename "$file" | tr @ .) # Older registries refuse an @ in a file name.
        curl --config - --fail --silent --show-error \
          --upload-file "$file" "$registry/$name" <<<"user = \"release:$RELEASE_TOKEN\""
      done
