"""What each setting of vLLM 0.32 means for cached blocks. test/llm/test_vllm.py names the fields that are missing."""

from ._settings import Fields

VARIABLES = "VLLM_* FLASHINFER_NVFP4_*"
HARMLESS_VARIABLES = """
    VLLM_ALLOW_INSECURE_SERIALIZATION VLLM_ALLOW_RUNTIME_LORA_UPDATING VLLM_ASSETS_* VLLM_BUILD_PIPELINE VLLM_BUILD_URL
    VLLM_CACHE_ROOT VLLM_CONFIG_ROOT VLLM_CPU_KVCACHE_SPACE VLLM_CPU_NUM_OF_RESERVED_CPU VLLM_CPU_OMP_THREADS_BIND
    VLLM_DEBUG_* VLLM_DISABLE_COMPILE_CACHE VLLM_DISABLE_LOG_LOGO VLLM_DIST_IDENT VLLM_DO_NOT_TRACK VLLM_DP_*
    VLLM_ELASTIC_EP_* VLLM_ENABLE_V1_MULTIPROCESSING VLLM_GPU_NIC_* VLLM_IMAGE_TAG VLLM_MEDIA_CACHE* VLLM_NIC_*
    VLLM_OBJECT_STORAGE_SHM_BUFFER_NAME VLLM_RAY_* VLLM_RPC_BASE_PATH VLLM_SERVER_DEV_MODE VLLM_WORKER_MULTIPROC_METHOD
    VLLM_XLA_CACHE_PATH VLLM_*_SO_PATH VLLM_*USAGE_*
"""

FIELDS = {
    # quant_config is derived from the model's files and its quantization. ec_transfer_config delivers what another
    # engine has encoded, so ModelIdentity caches no media with it.
    "VllmConfig": Fields(
        identity="""
            additional_config attention_config aux_output_config cache_config compilation_config device_config
            diffusion_config ec_manager_config ec_transfer_config engram_config kernel_config kv_events_config
            kv_transfer_config load_config logging_config lora_config mamba_config model_config observability_config
            offload_config parallel_config profiler_config reasoning_config scheduler_config speculative_config
            structured_outputs_config watermark_config
        """,
        unshared="weight_transfer_config",
        harmless="instance_id optimization_level performance_mode quant_config shutdown_timeout",
    ),
    # ModelIdentity adds the weights that model, model_weights and revision name. hf_config has the result of
    # hf_overrides and hf_config_path. Blocks are named after tokens, so the tokenizer does not matter. max_model_len
    # selects the rotary scaling of some models.
    "ModelConfig": Fields(
        identity="""
            code_revision config_format convert disable_sliding_window dtype hf_config hf_text_config is_submodel_config
            max_model_len model_class_overrides model_impl multimodal_config pooler_config quantization
            quantization_config runner spec_target_max_model_len trust_remote_code word_embeddings_untied_by_checkpoint
        """,
        harmless="""
            allow_deprecated_quantization allowed_local_media_path allowed_media_domains disable_cascade_attn
            enable_cumem_allocator enable_nccl_comm_suspend enable_prompt_embeds enable_sleep_mode enable_trace_replay
            enforce_eager generation_config hf_config_path hf_overrides hf_token io_processor_plugin logits_processors
            logprobs_mode max_logprobs model model_weights override_generation_config renderer_num_workers
            return_sampling_mask revision seed served_model_name skip_tokenizer_init sleep_mode_backend
            sleep_mode_offload_cudagraph sleep_preserve_parameter_names tokenizer tokenizer_mode tokenizer_revision
            use_fp64_gumbel
        """,
    ),
    # ModelIdentity handles mm_processor_cache_gb=0, with which vLLM may number images instead of hashing them.
    "MultiModalConfig": Fields(
        identity="""
            language_model_only media_io_kwargs mm_device_do_normalize mm_encoder_attn_dtype mm_encoder_only
            mm_hasher_algorithm mm_processor_kwargs video_pruning_method video_pruning_rate
        """,
        files="mm_encoder_fp8_scale_path",
        harmless="""
            allow_missing_mm_embeddings enable_mm_embeds interleave_mm_strings limit_per_prompt mm_encoder_attn_backend
            mm_encoder_fp8_scale_save_margin mm_encoder_fp8_scale_save_path mm_encoder_tp_mode mm_ipc_gpu_memory_gb
            mm_processor_cache_gb mm_processor_cache_type mm_shm_cache_max_object_size_mb mm_tensor_ipc
            skip_mm_profiling
        """,
    ),
    "CacheConfig": Fields(
        identity="""
            block_size cache_dtype is_attention_free kv_cache_dtype_skip_layers kv_cache_layout kv_sharing_fast_prefill
            mamba_block_size mamba_cache_dtype mamba_cache_mode mamba_page_size_padded mamba_ssm_cache_dtype
            prefix_caching_hash_algo prefix_match_unit replayssm_buffer_len skip_page_size_padded sliding_window
            swa_bounded_replay use_kda_recoverssm use_replayssm
        """,
        harmless="""
            _block_size_resolved cache_hit_alignment_tokens effective_attention_block_size
            enable_mamba_shared_prefix_checkpoint enable_prefix_caching gpu_memory_utilization hash_block_size
            kv_cache_max_concurrency kv_cache_memory_bytes kv_cache_size_tokens kv_offloading_backend kv_offloading_size
            num_cpu_blocks num_gpu_blocks num_gpu_blocks_override prefix_cache_retention_interval
            user_specified_block_size
        """,
    ),
    # ModelIdentity notices calls to the methods of worker_extension_cls.
    "ParallelConfig": Fields(
        identity="""
            cp_kv_cache_interleave_size dcp_kv_cache_interleave_size decode_context_parallel_size eplb_config
            fault_tolerance_config pipeline_parallel_size prefill_context_parallel_size tensor_parallel_size worker_cls
        """,
        harmless="""
            _allow_auto_resolve_cp_interleave_size _api_process_count _api_process_rank _coord_store_port
            _data_parallel_master_port_list all2all_backend assigned_physical_gpu_ids cpu_distributed_timeout_seconds
            data_parallel_backend data_parallel_external_lb data_parallel_hybrid_lb data_parallel_index
            data_parallel_master_ip data_parallel_master_port data_parallel_rank data_parallel_rank_local
            data_parallel_rpc_port data_parallel_size data_parallel_size_local dbo_decode_token_threshold
            dbo_prefill_token_threshold dcp_comm_backend dcp_q_replicate disable_custom_all_reduce
            disable_nccl_for_dp_synchronization distributed_executor_backend distributed_timeout_seconds
            dp_sync_interval elastic_ep_max_dp_size enable_batch_sharded_sampling enable_dbo enable_elastic_ep
            enable_ep_weight_filter enable_eplb enable_expert_parallel enable_fault_tolerance enable_hc_sp
            enable_shm_tensor_arena expert_placement_strategy is_moe_model master_addr master_port
            max_parallel_loading_workers nnodes node_rank numa_bind numa_bind_cpus numa_bind_nodes placement_group rank
            ray_runtime_env ray_workers_use_nsight ubatch_size worker_extension_cls world_size
        """,
    ),
    "SchedulerConfig": Fields(
        identity="disable_chunked_mm_input disable_hybrid_kv_cache_manager runner_type",
        harmless="""
            async_scheduling enable_chunked_prefill encoder_cache_size is_multimodal_model long_prefill_token_threshold
            long_prefill_token_threshold_adaptive max_num_active_seqs max_num_batched_tokens
            max_num_encoder_input_tokens max_num_queued_reqs max_num_queued_tokens max_num_scheduled_tokens max_num_seqs
            policy prefill_schedule_interval scheduler_cls scheduler_reserve_full_isl stream_interval watermark
        """,
    ),
    "DeviceConfig": Fields(
        identity="device_type",
        harmless="device",
    ),
    "LoadConfig": Fields(
        identity="ignore_patterns load_format model_loader_extra_config",
        harmless="""
            device download_dir pt_load_map_location safetensors_load_strategy safetensors_prefetch_block_size
            safetensors_prefetch_num_threads use_tqdm_on_load
        """,
    ),
    "AttentionConfig": Fields(
        identity="""
            backend backend_per_kind disable_flashinfer_q_quantization flash_attn_version hisparse_config
            indexer_kv_dtype indexer_sparse_logits minimax_m3_msa_decode_backend mla_prefill_backend
            sparse_mla_force_mqa use_non_causal use_prefill_query_quantization use_trtllm_attention
        """,
        harmless="""
            flash_attn_max_num_splits_for_cuda_graph flex_attn_block_m flex_attn_block_n flex_attn_kv_block_size
            flex_attn_q_block_size sparse_mla_prefill_workspace_factor tokenspeed_mla_min_split_kv
            tq_max_kv_splits_for_cuda_graph
        """,
    ),
    # Some of these kernels quantize their inputs.
    "KernelConfig": Fields(
        identity="ir_op_priority linear_backend linear_backend_per_quant moe_backend sparse_indexer_topk_backend",
        harmless="""
            enable_cutedsl_warmup enable_flashinfer_autotune enable_jit_warmup enable_rocm_segmented_attn_autotune
        """,
    ),
    "MambaConfig": Fields(
        identity="backend enable_stochastic_rounding ssu_algorithm stochastic_rounding_philox_rounds",
    ),
    "DiffusionConfig": Fields(
        identity="canvas_length max_denoising_steps",
    ),
    # ModelIdentity adds the adapter of each request, also one of default_mm_loras.
    "LoRAConfig": Fields(
        identity="""
            enable_mixed_moe_lora_format enable_moe_shared_loras enable_tower_connector_lora fully_sharded_loras
            lora_dtype max_lora_cls_labels max_lora_rank target_modules
        """,
        harmless="default_mm_loras max_cpu_loras max_loras specialize_active_lora",
    ),
    # A block also has the layers of the draft model. The two target fields repeat those of VllmConfig.
    "SpeculativeConfig": Fields(
        identity="""
            attention_backend code_revision disable_eagle_block_drop draft_load_config draft_model_config
            draft_parallel_config draft_tensor_parallel_size index_share_for_mtp_iteration kv_cache_dtype max_model_len
            method moe_backend parallel_drafting quantization use_heterogeneous_vocab
        """,
        harmless="""
            disable_padded_drafter_batch draft_sample_method dspark_draft_topk enable_adaptive_verification
            enforce_eager model num_speculative_tokens num_speculative_tokens_per_batch_size prompt_lookup_max
            prompt_lookup_min rejection_sample_method revision suffix_decoding_max_cached_requests
            suffix_decoding_max_spec_factor suffix_decoding_max_tree_depth suffix_decoding_min_token_prob
            synthetic_acceptance_length synthetic_acceptance_rates target_model_config target_parallel_config
            tensor_parallel_size use_local_argmax_reduction
        """,
    ),
    "QuantizationConfigArgs": Fields(
        identity="ignore linear moe targets",
    ),
    "QuantSpec": Fields(
        identity="activation weight",
    ),
    "CompilationConfig": Fields(
        identity="dynamic_shapes_config inductor_passes pass_config",
        harmless="""
            backend cache_dir compilation_time compile_cache_save_format compile_mm_encoder compile_ranges_endpoints
            compile_sizes cudagraph_capture_sizes cudagraph_copy_inputs cudagraph_decoder_replay cudagraph_mm_encoder
            cudagraph_mode cudagraph_num_of_warmups cudagraph_specialize_lora custom_ops debug_dump_path
            decoder_replay_cudagraph_capture_sizes decoder_replay_trim_threshold disabled_custom_ops enabled_custom_ops
            encoder_compilation_time encoder_cudagraph_max_frames_per_batch encoder_cudagraph_max_vision_items_per_batch
            encoder_cudagraph_token_budgets fast_moe_cold_start inductor_compile_config ir_enable_torch_wrap
            local_cache_dir max_cudagraph_capture_size mode splitting_ops static_all_moe_layers static_forward_context
            traced_files use_inductor_graph_partition
        """,
    ),
    "KVTransferConfig": Fields(
        identity="enable_permute_local_kv",
        harmless="""
            engine_id kv_buffer_device kv_connector kv_connector_extra_config kv_connector_module_path
            kv_load_failure_policy kv_port kv_role
        """,
    ),
    "EncoderCacheManagerConfig": Fields(
        identity="encoder_cache_manager_cls manager_config",
    ),
    "OffloadConfig": Fields(
        identity="prefetch uva",
        harmless="offload_backend",
    ),
    "AuxOutputConfig": Fields(
        harmless="enable_return_routed_experts max_bytes",
    ),
    "DynamicShapesConfig": Fields(
        harmless="assume_32_bit_indexing evaluate_guards type",
    ),
    "ECTransferConfig": Fields(
        harmless="""
            ec_buffer_device ec_buffer_size ec_connector ec_connector_extra_config ec_connector_module_path ec_ip
            ec_port ec_role engine_id mm_encoder_output_widths
        """,
    ),
    "EPLBConfig": Fields(
        harmless="""
            communicator enable_migration_batching log_balancedness log_balancedness_interval num_redundant_experts
            policy step_interval use_async window_size
        """,
    ),
    "EngramConfig": Fields(
        harmless="cpu_offload dp_shared_memory embedding_across_dp use_thp",
    ),
    "FaultToleranceConfig": Fields(
        harmless="engine_recovery_timeout_sec",
    ),
    "HiSparseConfig": Fields(
        harmless="device_buffer_size eager_host_mirror",
    ),
    "IrOpPriorityConfig": Fields(
        harmless="fused_add_rms_norm gelu_and_mul_sparse rms_norm",
    ),
    "KVEventsConfig": Fields(
        harmless="buffer_steps enable_kv_cache_events endpoint hwm max_queue_size publisher replay_endpoint topic",
    ),
    "LoggingConfig": Fields(
        harmless="configure_logging formatter log_level pylogging_config_file",
    ),
    "ObservabilityConfig": Fields(
        harmless="""
            collect_detailed_traces cudagraph_metrics custom_histogram_buckets enable_layerwise_nvtx_tracing
            enable_logging_iteration_details enable_mfu_metrics enable_mm_processor_stats jit_monitor_mode
            jit_monitor_verbose kv_cache_metrics kv_cache_metrics_sample otlp_traces_endpoint
            per_request_spec_decode_metrics show_hidden_metrics_for_version
        """,
    ),
    "PassConfig": Fields(
        harmless="""
            eliminate_noops enable_qk_norm_rope_fusion fi_allreduce_fusion_max_size_mb fuse_act_padding fuse_act_quant
            fuse_allreduce_rms fuse_attn_quant fuse_mla_dual_rms_norm fuse_norm_quant fuse_qk_norm_rope_kvcache
            fuse_rope_kvcache fuse_rope_kvcache_cat_mla rope_kvcache_fusion_max_token_num
        """,
    ),
    "PoolerConfig": Fields(
        harmless="""
            dimensions enable_chunked_processing enable_flash_late_interaction logit_mean logit_sigma max_embed_len
            pooling_type returned_token_ids seq_pooling_type step_tag_id task tok_pooling_type use_activation
        """,
    ),
    "PrefetchOffloadConfig": Fields(
        harmless="offload_group_size offload_num_in_group offload_params offload_prefetch_step",
    ),
    "ProfilerConfig": Fields(
        harmless="""
            active_iterations capture_torch_profiler delay_iterations detailed_trace_annotation ignore_frontend
            max_iterations profiler proton_backend proton_context proton_data proton_graph_attribution proton_hook
            proton_mode proton_output_format proton_profiler_dir torch_profiler_activities torch_profiler_dir
            torch_profiler_dump_cuda_time_total torch_profiler_record_shapes torch_profiler_use_gzip
            torch_profiler_with_flops torch_profiler_with_memory torch_profiler_with_stack wait_iterations
            warmup_iterations
        """,
    ),
    "ReasoningConfig": Fields(
        harmless="""
            _enabled _natural_reasoning_end_token_ids _reasoning_end_token_ids _reasoning_start_token_ids
            reasoning_end_str reasoning_parser reasoning_start_str
        """,
    ),
    "StructuredOutputsConfig": Fields(
        harmless="""
            backend disable_additional_properties disable_any_whitespace enable_in_reasoning reasoning_parser
            reasoning_parser_plugin
        """,
    ),
    "UVAOffloadConfig": Fields(
        harmless="cpu_offload_gb cpu_offload_params",
    ),
    "WatermarkConfig": Fields(
        harmless="""
            algorithm allow_target_only_watermarking alpha context_width deduplicate_contexts
            deduplicate_contexts_max_history key prf
        """,
    ),
}
