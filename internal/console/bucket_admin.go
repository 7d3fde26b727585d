package console

func (s *Server) routeBucketAdmin() {}
