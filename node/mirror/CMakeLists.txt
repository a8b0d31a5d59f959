cairn_room(cairn_mirror FOLDERS . LIBS cairn_cluster cairn_kafka_proto cairn_oauth_client cairn_sasl cairn_stream)
