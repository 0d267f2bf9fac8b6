# An application with an agent of its own. Replace the image "shop" with yours, and set SERF_TOKEN to a random token, in
# your shell or in .env:
#
#     docker compose --file examples/compose-application.yaml up
#
# Replicas of the application share this agent, as the workers of a pod do: all of them get its events, and one runs
# each job, but together they are a single member.
services:
  serf:
    image: cserf:0.18.0
    # An agent that is stopping gives its jobs a minute, and then leaves the cluster.
    stop_grace_period: 90s
    environment:
      # This opens the API to the project's network, so it needs the token. Do not publish the port.
      SERF_AGENT_RPC_ADDR: 0.0.0.0:7373
      SERF_AGENT_RPC_AUTH: ${SERF_TOKEN:?set it to a random token}
  shop:
    image: shop
    depends_on: [serf]
    environment:
      # The client libraries and the serf command read these two variables.
      SERF_RPC_ADDR: serf:7373
      SERF_RPC_AUTH: ${SERF_TOKEN}
