# Runs on LiteLLM as it is, and on Quorate once it is imported.
model_list:
  - model_name: chat
    litellm_params: &vendor
      model: openai/gpt-4o-mini
      api_base: os.environ/VENDOR_URL
      api_key: os.environ/VENDOR_KEY
    model_info: { access_groups: [beta] }
  - model_name: flaky
    litellm_params:
      <<: *vendor
      model: openai/broken
      input_cost_per_token: 1.5e-07
      output_cost_per_token: 0.000002
      rpm: 600
    model_info: { max_input_tokens: 8000, max_output_tokens: 1000 }
  - model_name: openai/*
    litellm_params: { <<: *vendor, model: openai/* }
router_settings:
  num_retries: 0
  fallbacks: [{ flaky: [chat] }]
  model_group_alias: { default: chat }
litellm_settings:
  drop_params: true
  cache: true
  cache_params: { type: local, ttl: 600 }
general_settings:
  master_key: os.environ/LITELLM_MASTER_KEY
