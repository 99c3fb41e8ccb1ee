name: java
description: Installs the versions of Java and Maven that the example requires
runs:
  using: composite
  steps:
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: "25"
    - shell: bash
      working-directory: ${{ runner.temp }}
      env:
        MAVEN_VERSION: 3.10.3
      run: |
        mvn --batch-mode --quiet dependency:copy -DoutputDirectory=. "-Dartifact=org.apache.maven:apache-maven:$MAVEN_VERSION:tar.gz:bin"
        tar -xzf "apache-maven-$MAVEN_VERSION-bin.tar.gz"
        echo "$PWD/apache-maven-$MAVEN_VERSION/bin" >>"$GITHUB_PATH"
