FROM docker.io/library/python:3.15-slim AS build
WORKDIR /src
COPY pyproject.toml README.md LICENSE ./
COPY framework framework
COPY plugins plugins
COPY queue queue
COPY scheduler scheduler
RUN python -m venv /opt/gangsched && /opt/gangsched/bin/pip install --no-cache-dir '.[cluster]'

FROM docker.io/library/python:3.15-slim
COPY --from=build /opt/gangsched /opt/gangsched
USER 65532:65532
ENTRYPOINT ["/opt/gangsched/bin/gangsched"]
